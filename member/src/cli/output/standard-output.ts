// What a command prints is out before its process ends, however slowly it is read; and an exit code of 0 means that it is.

import { EXIT_FAILED } from '../../../../lib/process/exit-codes.ts'

/** Runs a command and returns its exit code, or EXIT_FAILED, with the reason, when its output could not be written. */
export async function withStandardOutput(run: () => Promise<number>): Promise<number> {
  const { stdout, stderr } = process
  let failure: NodeJS.ErrnoException | undefined
  const onError = (error: Error): void => {
    failure ??= error
  }
  stdout.on('error', onError)
  // There is nowhere left to say it.
  stderr.on('error', ignore)
  const code = await run()
  if (stdout.writableLength > 0) await new Promise<unknown>((taken) => stdout.write('', taken))
  failure ??= stdout.errored ?? undefined
  // A reader that stops, as `head` does, has what it wanted.
  const isLost = failure !== undefined && failure.code !== 'EPIPE'
  if (isLost) stderr.write(`raftbase: the output could not be written: ${failure!.message}\n`)
  stdout.off('error', onError)
  stderr.off('error', ignore)
  return isLost ? EXIT_FAILED : code
}

function ignore(): void {}
