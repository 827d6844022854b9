// Names the four ways in which an application is measured, in the order of a result's samples.

export const SIDE_NAMES = ['connect', 'embedded', 'durable', 'plain'] as const

export type SideName = (typeof SIDE_NAMES)[number]

export const SIDE_TITLES: Readonly<Record<SideName, string>> = {
  connect: '`connect`',
  embedded: 'Embedded',
  durable: 'Durable Redis',
  plain: 'Plain Redis',
}

export const isRedis = (name: SideName) => name === 'durable' || name === 'plain'
