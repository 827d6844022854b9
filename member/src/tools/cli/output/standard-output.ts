// Makes sure that a command's output is written before its process exits, however slowly it is
// read. Exit code 0 means that it was.

import { EXIT_FAILED } from '../../../../../lib/process/exit-codes.ts'

/** Runs a command and returns its exit code, or EXIT_FAILED, with the reason, when its output could not be written. */
export async function withStandardOutput(run: () => Promise<number>): Promise<number> {
  const { stdout, stderr } = process
  let failure: NodeJS.ErrnoException | undefined
  const onError = (error: Error): void => {
    failure ??= error
  }
  stdout.on('error', onError)
  // An error on standard error cannot be reported anywhere.
  stderr.on('error', ignore)
  const code = await run()
  if (stdout.writableLength > 0) await new Promise<unknown>((taken) => stdout.write('', taken))
  failure ??= stdout.errored ?? undefined
  // A reader that stops early, as `head` does, is not an error.
  const isLost = failure !== undefined && failure.code !== 'EPIPE'
  if (isLost) stderr.write(`raftbase: the output could not be written: ${failure!.message}\n`)
  stdout.off('error', onError)
  stderr.off('error', ignore)
  return isLost ? EXIT_FAILED : code
}

function ignore(): void {}
