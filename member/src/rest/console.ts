// The routes of the console (docs/console.md), which are no part of the API. Its files hold no data and are open to all. Its
// state needs what /cluster/nodes needs; for keys it calls the API as any client does.

import type { IncomingHttpHeaders } from 'node:http'
import type { ClusterView } from '../console/cluster-view.ts'
import type { ConsoleFile } from '../console/files.ts'
import { ACCESS_RULES } from './access.ts'
import { CONSOLE_FILE_PATH, CONSOLE_PREFIX, CONSOLE_STATE_PATH } from './endpoints.ts'
import { type Answer, jsonAnswer, textAnswer } from './errors.ts'
import type { Call, Route } from './route.ts'
import { noSuchPath } from './wrong-path.ts'

/** Nothing but our own files, nothing inline, no text that becomes markup, and no frame of another page around it. */
const PAGE_HEADERS = {
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; '),
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'same-origin',
} as const

export function consoleRoutes(view: ClusterView): readonly Route[] {
  let files: ReadonlyMap<string, ConsoleFile> | undefined
  const getFile = async ({ path }: Call): Promise<Answer> => {
    files ??= await (await import('../console/files.ts')).readConsoleFiles()
    const file = files.get(path.slice(CONSOLE_PREFIX.length))
    if (file === undefined) throw noSuchPath(path)
    const answer = textAnswer(file.text, file.type)
    return { ...answer, headers: { ...answer.headers, ...PAGE_HEADERS } }
  }
  const getState = async (): Promise<Answer> => jsonAnswer(await view.state())
  const common = {
    id: 'console',
    methods: ['GET', 'HEAD'],
    parameters: undefined,
    isProbe: false,
    isAdmitted: false,
  } as const
  return [
    { ...common, path: CONSOLE_FILE_PATH, rule: { needs: 'nothing' }, handle: getFile },
    { ...common, path: CONSOLE_STATE_PATH, rule: ACCESS_RULES.getNodes, handle: getState },
  ]
}

/** For a person who typed the bare address. The target is relative, because a proxy may have put a prefix before the path. */
export function redirectToConsole(path: string, headers: IncomingHttpHeaders): Answer | undefined {
  const isBrowser = headers.accept?.includes('text/html') === true
  if (path !== '/console' && !(path === '/' && isBrowser)) return undefined
  return { status: 302, headers: { location: 'console/' }, body: '' }
}

/** A browser answers the challenge Basic with a dialog of its own, and the console has a login. */
export function withoutBasicChallenge(answer: Answer, headers: IncomingHttpHeaders): Answer {
  if (answer.status !== 401 || headers['x-requested-with'] === undefined) return answer
  return {
    ...answer,
    headers: { ...answer.headers, 'www-authenticate': 'Bearer realm="raftbase"' },
  }
}
