// Names the ways in which an application is measured, in the order of a result's samples.

export const MAIN_SIDES = ['connect', 'embedded', 'durable', 'plain'] as const
/** Each of these takes part in one measure. The `Map` is filled from Redis. */
export const EXTRA_SIDES = ['cached', 'map', 'postgres'] as const
export const SIDE_NAMES = [...MAIN_SIDES, ...EXTRA_SIDES] as const

export type SideName = (typeof SIDE_NAMES)[number]

export const SIDE_TITLES: Readonly<Record<SideName, string>> = {
  connect: '`connect`',
  embedded: 'Embedded',
  durable: 'Durable Redis',
  plain: 'Plain Redis',
  cached: "node-redis' client-side cache",
  map: 'A `Map`',
  postgres: "BullMQ's PostgreSQL backend",
}

export const isRedis = (name: SideName) => ['durable', 'plain', 'cached', 'map'].includes(name)
