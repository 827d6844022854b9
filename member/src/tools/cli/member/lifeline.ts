// A lifeline is a pipe from the parent to a child process that must not outlive it. The pipe closes
// when the parent exits, however that happens. A private environment variable has the number of the
// descriptor.

import { Socket } from 'node:net'

/**
 * This variable is private to a parent and its child. The launcher (`raftbase.js`) has a copy of
 * the name.
 */
export const LIFELINE_VARIABLE = 'RAFTBASE_LIFELINE_FD'

/**
 * Resolves once the parent has exited, and does not keep the process alive. Returns undefined if
 * this process has no lifeline.
 */
export function lifelineCut(environment: NodeJS.ProcessEnv): Promise<string> | undefined {
  const fd = Number(environment[LIFELINE_VARIABLE])
  if (!Number.isInteger(fd) || fd < 3) return undefined
  const cut = Promise.withResolvers<string>()
  const socket = new Socket({ fd, readable: true, writable: false })
  const resolve = () => cut.resolve('the process that started this one has ended')
  // A reset counts as the parent's exit too.
  socket.once('error', resolve)
  socket.once('close', resolve)
  socket.resume()
  socket.unref()
  return cut.promise
}
