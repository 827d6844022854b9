// Checks that the committed OpenAPI document equals the generated one and covers every route.

import { readFileSync, writeFileSync } from 'node:fs'
import type { RouteOptions } from 'fastify'
import type { TObject } from 'typebox'
import { expect, test } from 'vitest'
import { pathTemplate } from '../../../../member/src/server/rest/target.ts'
import { testApp } from './support.ts'

const COMMITTED = new URL('../../../../member/openapi.json', import.meta.url)

interface Document {
  readonly paths: Record<string, Record<string, { readonly operationId: string }>>
  readonly components: { readonly schemas: Record<string, unknown> }
}

async function served() {
  const { app } = testApp()
  const routes: RouteOptions[] = []
  app.addHook('onRoute', (route) => void routes.push(route))
  const got = await app.inject({ url: '/openapi.json' })
  return { got, routes, ...got.json<Document>() }
}

test('the server sends the committed document; UPDATE_GOLDEN=1 rewrites it', async () => {
  const { got } = await served()
  if (process.env['UPDATE_GOLDEN'] === '1') writeFileSync(COMMITTED, got.body)
  expect(got.headers['content-type']).toBe('application/json')
  expect(got.body).toBe(readFileSync(COMMITTED, 'utf8'))
})

test('the document describes every route and method, and no other', async () => {
  const { routes, paths } = await served()
  const expected = routes.map(({ method, url }) => `${String(method)} ${pathTemplate(url)}`)
  const described = Object.entries(paths).flatMap(([path, item]) =>
    Object.keys(item).map((method) => `${method.toUpperCase()} ${path}`),
  )
  expect(described.sort()).toEqual(expected.sort())
})

test('operation IDs are unique, and every reference resolves', async () => {
  const { got, paths, components } = await served()
  const ids = Object.values(paths).flatMap((item) =>
    Object.values(item).map(({ operationId }) => operationId),
  )
  expect(new Set(ids).size).toBe(ids.length)
  const targets = Object.keys(components.schemas).map((name) => `#/components/schemas/${name}`)
  for (const [, target] of got.body.matchAll(/"\$ref": "(.*)"/g)) expect(targets).toContain(target)
})

test('every field of a request says what it accepts, unless any text will do', async () => {
  const { routes } = await served()
  const silent = routes
    .flatMap(({ schema }) => [schema?.params, schema?.querystring, schema?.body])
    .flatMap((part) => Object.entries((part as TObject | undefined)?.properties ?? {}))
    .filter(([, property]) => !('x-accepted' in property))
  expect(new Set(silent.map(([name]) => name))).toEqual(new Set(['*', 'prefix', 'after']))
})

test('a route that the permission table does not know cannot be added', () => {
  expect(() => testApp().app.get('/new', () => 'secret')).toThrow('route has no access rule')
})
