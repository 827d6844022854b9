// A counter whose commands have 1 KB, and a way to keep many commands in flight.

export const COUNTER = {
  name: 'counter',
  version: 1,
  initial: () => ({ count: 0 }),
  apply: (state: { count: number }, _padding: string) => ++state.count,
}

export const PADDING = 'x'.repeat(1000)

/** Calls `propose` with every number below `count`, `width` at a time. */
export async function load(
  count: number,
  width: number,
  propose: (n: number) => Promise<unknown>,
): Promise<void> {
  let next = 0
  const work = async (): Promise<void> => {
    while (next < count) await propose(next++)
  }
  await Promise.all(Array.from({ length: width }, work))
}
