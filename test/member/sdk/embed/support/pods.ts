// Runs pod-program.ts as the operator would, with its member's flags in the environment.

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import {
  APPLICATION_READY_PATH,
  MEMBER_ARGS_VARIABLE,
  READINESS_CHECK_VARIABLE,
} from '../../../../../lib/contracts/application.ts'
import { BUNDLED_MEMBER } from '../../../../support/bundled-member.ts'
import { OperatedCluster } from '../../../../support/operated-cluster.ts'
import { freePorts, type MemberProcess } from '../../../../support/process-cluster.ts'
import type { PodProgram } from './pod-program.ts'

export const bundle = join(BUNDLED_MEMBER, '../plain/bundle/embed.cjs')

export async function scene(count: number) {
  const operated = await OperatedCluster.create(count)
  const { cluster } = operated
  onTestFinished(() => cluster.destroy())
  cluster.program = join(import.meta.dirname, 'pod-program.ts')
  cluster.nodeFlags = []
  const ports = await freePorts(count)
  const get = (among: readonly number[], pod: MemberProcess, path: string) =>
    fetch(`http://127.0.0.1:${among[cluster.members.indexOf(pod)]}${path}`)
  return {
    operated,
    cluster,
    ports,
    start: (pod: MemberProcess, program: Partial<PodProgram> = {}, flags = operated.flags(pod)) => {
      const port = ports[cluster.members.indexOf(pod)]
      pod.environment = {
        [MEMBER_ARGS_VARIABLE]: JSON.stringify(flags),
        [READINESS_CHECK_VARIABLE]: program.hasHandler === true ? `${port}` : `${port}/ready`,
      }
      cluster.start(pod, [JSON.stringify({ bundle, port, ...program })])
    },
    ask: async (pod: MemberProcess, path: string) => (await get(ports, pod, path)).text(),
    probe: async (pod: MemberProcess) =>
      (await get(operated.probePorts, pod, APPLICATION_READY_PATH)).status,
    verified: (pod: MemberProcess) =>
      operated.until(pod, 'verified', ({ application }) => {
        return application?.notReady === undefined && application?.machines[0]?.isVerified === true
      }),
    ending: async (pod: MemberProcess): Promise<unknown> => {
      await expect.poll(() => pod.child === undefined).toBe(true)
      return JSON.parse(await readFile(operated.terminationLog(pod), 'utf8'))
    },
  }
}

/** Stops a program during a keep-alive request, and returns the response's Connection header. */
export async function connectionAfterSignal(pod: MemberProcess, port: number): Promise<unknown> {
  const response = fetch(`http://127.0.0.1:${port}/until-signal`)
  await expect.poll(() => pod.output).toContain('a request waits for the signal')
  pod.child!.kill('SIGTERM')
  return (await response).headers.get('connection')
}
