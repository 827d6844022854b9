// Defines the messages between the benchmark and its programs, which are separate processes.

import type { SideName } from './side-names.ts'

export const IN_FLIGHT = 64
export const VALUE_BYTES = 200
export const SUBSCRIBERS = 30

export type LoadName = 'writes' | 'reads' | 'counter' | 'messages' | 'mirror' | 'jobs'

/** The store that a program opens. An embedded member's settings are the program's arguments. */
export type StoreSettings =
  | { readonly type: 'embedded' }
  | { readonly type: 'connect'; readonly url: string }
  | { readonly type: 'redis'; readonly port: number; readonly side: SideName }
  | { readonly type: 'postgres'; readonly port: number }

export interface Timed {
  readonly calls: number
  readonly seconds: number
}

export interface Commands {
  open(settings: StoreSettings): Promise<void>
  /** Does the untimed work before a run, such as writing the keys that it reads. */
  prepare(load: { readonly name: LoadName; readonly keyCount: number }): Promise<void>
  run(seconds: number): Promise<Timed>
  /** Checks what the last run has left in the store. */
  check(nothing: null): Promise<void>
  /** Starts the Express application. */
  listen(port: number): Promise<void>
}

export interface Request {
  readonly command: keyof Commands
  readonly argument: unknown
}

export type Reply =
  | { readonly result: unknown }
  | { readonly failure: 'spoiled' | 'wrong' | 'broken'; readonly message: string }
