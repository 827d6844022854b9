// Helpers that run the command line, and fake members that serve the REST API to it.

import { execFile } from 'node:child_process'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { join } from 'node:path'
import { onTestFinished, vi } from 'vitest'
import { main } from '../../../../member/src/main.ts'
import { BUNDLED_MEMBER } from '../../../support/bundled-member.ts'
import { freePorts } from '../../../support/free-ports.ts'

export const REPOSITORY = join(import.meta.dirname, '../../../..')
export const LAUNCHER = join(REPOSITORY, 'member/raftbase.js')

export interface Result {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

export function raftbase(...argv: string[]): Promise<Result> {
  return run(process.execPath, [BUNDLED_MEMBER, ...argv])
}

/**
 * Runs a command in this process, which costs a tenth of spawning one. Only one may run at a time.
 * Use `raftbase` to test what a process adds: startup and the exit code.
 */
export async function command(...argv: string[]): Promise<Result> {
  const written = { stdout: '', stderr: '' }
  const spies = (['stdout', 'stderr'] as const).map((name) =>
    vi.spyOn(process[name], 'write').mockImplementation((text) => {
      written[name] += String(text)
      return true
    }),
  )
  try {
    const code = await main(argv)
    return { code, ...written }
  } finally {
    for (const spy of spies) spy.mockRestore()
  }
}

/** Runs a program whose environment has only PATH and the given variables. */
export function run(
  file: string,
  argv: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<Result> {
  return new Promise((resolve) => {
    const child = execFile(
      file,
      [...argv],
      { env: { PATH: process.env['PATH'], ...environment } },
      (_, stdout, stderr) => resolve({ code: child.exitCode, stdout, stderr }),
    )
  })
}

export interface RecordedRequest {
  readonly method: string
  readonly path: string
  readonly query: URLSearchParams
  readonly body: unknown
}

/** The response to send. `undefined` closes the connection, which simulates a lost response. */
export type Reply = { readonly status?: number; readonly json: object } | undefined

export interface FakeMember {
  readonly url: string
  readonly requests: readonly RecordedRequest[]
  close(): Promise<void>
}

/** Starts a fake member, which closes when the test ends. */
export async function fakeMember(
  answer: (requests: RecordedRequest) => Reply | Promise<Reply>,
): Promise<FakeMember> {
  const requests: RecordedRequest[] = []
  const server = createServer((request, response) => {
    void reply(request, response)
  })
  const reply = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const chunks = (await request.toArray()) as Buffer[]
    const text = Buffer.concat(chunks).toString()
    const url = new URL(request.url!, 'http://member')
    const one: RecordedRequest = {
      method: request.method!,
      path: url.pathname,
      query: url.searchParams,
      body: text === '' ? undefined : (JSON.parse(text) as unknown),
    }
    requests.push(one)
    const given = await answer(one)
    if (given === undefined) {
      request.socket.destroy()
      return
    }
    response.statusCode = given.status ?? 200
    response.end(JSON.stringify(given.json))
  }
  // Tests also use the address after the close, when port 0 could give it to another server.
  const [port] = await freePorts(1)
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  const close = async (): Promise<void> => {
    server.closeAllConnections()
    await new Promise<void>((resolve) => server.close(() => resolve()))
  }
  onTestFinished(close)
  return { url: `http://127.0.0.1:${port}`, requests, close }
}
