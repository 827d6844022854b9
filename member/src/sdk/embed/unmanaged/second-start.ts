// Explains the collision of a member with itself, when a development server has evaluated the
// program's module again. The usual error would send the user to look for another process.

import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { EmbeddedMember } from '../member.ts'

/** The list is global, because the library itself may have been loaded again. */
const RUNNING = Symbol.for('raftbase.dataDirectories')

/** Settles as the member's start does. */
export async function explainSecondStart(member: EmbeddedMember, directory: string): Promise<void> {
  const running = ((globalThis as { [RUNNING]?: Map<object, string> })[RUNNING] ??= new Map())
  running.set(member, directory)
  const forget = (): void => void running.delete(member)
  member.closed.then(forget, forget)
  try {
    await member.started
  } catch (cause) {
    forget()
    if (!(cause instanceof RaftbaseError) || ![...running.values()].includes(directory)) throw cause
    if (cause.code !== 'ADDRESS_IN_USE' && cause.code !== 'DATA_DIR_LOCKED') throw cause
    const message = `this program already runs the member in ${directory}: close it first, keep it in globalThis if its module is loaded twice, or give this member a dataDir and ports of its own`
    throw new RaftbaseError(cause.code, message, { details: cause.details, cause })
  }
}
