// Both ends of each range of versions that the adapters accept, with the packed package.

import { describe, expect, test } from 'vitest'
import { type Library, rangeOf, VERSIONS } from '../../../member/src/sdk/adapters/versions.ts'
import { sharedMember } from '../../member/sdk/embed/support/embedded.ts'
import { Project } from './project.ts'

type Packages = Readonly<Record<string, string>>

const nest = (version: string): Packages => ({
  '@nestjs/core': version,
  '@nestjs/common': version,
  '@nestjs/platform-express': version,
})

/** The other packages of a program, and those that differ beside the oldest version. */
const BESIDE: Partial<Record<Library, readonly [Packages, Packages?]>> = {
  '@fastify/rate-limit': [{ fastify: '5' }, { fastify: '3' }],
  '@fastify/session': [
    { fastify: '5', '@fastify/cookie': '11' },
    { fastify: '3', '@fastify/cookie': 'npm:fastify-cookie@5.6.1' },
  ],
  '@nestjs/throttler': [nest('12'), { ...nest('10'), 'reflect-metadata': '0.1' }],
  bullmq: [{}, { ioredis: '5' }],
  'express-rate-limit': [{ express: '5' }, { express: '4' }],
  'express-session': [{ express: '5', 'cookie-parser': '1' }, { express: '4' }],
  'socket.io': [{ 'socket.io-client': '4' }, { 'socket.io-adapter': '2.5.5' }],
}

type Case = readonly [Library, string, Packages]

const ENDS = (Object.keys(VERSIONS) as Library[]).flatMap((library): Case[] => {
  const [others = {}, older] = BESIDE[library] ?? []
  return [
    [library, VERSIONS[library].oldest, { ...others, ...older }],
    [library, `${VERSIONS[library].newestMajor}.x`, others],
  ]
})
/** These call their store differently from both ends. */
const BETWEEN: readonly Case[] = [
  ['@fastify/rate-limit', '9.1.0', { fastify: '4' }],
  ['keyv', '4.5.4', {}],
  ['keyv', '5.1.3', {}],
]

const shared = sharedMember()

describe.each([...ENDS, ...BETWEEN])('%s %s', (library, version, others) => {
  const project = new Project({ dependencies: { ...others, [library]: version } })

  test('serves through its adapter', async () => {
    const { clientUrl } = await shared()
    const ran = await project.run(['node', '--no-deprecation', 'libraries.cjs', library, clientUrl])
    expect(ran).toEqual({ status: 0, output: 'served\n' })
  })
})

describe('express-rate-limit 5.5.1', () => {
  const library = 'express-rate-limit'
  const project = new Project({ dependencies: { express: '4', [library]: '5.5.1' } })

  test('is refused by name', async () => {
    const { clientUrl } = await shared()
    const { output } = await project.run(['node', 'libraries.cjs', library, clientUrl])
    expect(output).toContain(`supports ${library} ${rangeOf(library)}, but the program has 5.5.1`)
  })
})
