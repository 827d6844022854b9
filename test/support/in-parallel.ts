// Runs numbered pieces of work with bounded concurrency.

/** Runs `work` for each number in [0, count), at most `atOnce` at a time. */
export async function inParallel(
  options: { readonly count: number; readonly atOnce: number },
  work: (number: number) => Promise<void>,
): Promise<void> {
  let next = 0
  const worker = async (): Promise<void> => {
    while (next < options.count) await work(next++)
  }
  await Promise.all(Array.from({ length: options.atOnce }, worker))
}
