// Root and two users who are each confined to a prefix, for the tests of shared limits.

import { prefixEnd } from '../../../../lib/bytes.ts'
import type { AuthChange } from '../../../../member/src/store/auth/records.ts'

/** `hog` may use the keys below `hog` and `machine/hog`, and `other` likewise. */
export const CONFINED_USERS: readonly AuthChange[] = [
  ...['root', 'hog', 'other'].flatMap((user): AuthChange[] => [
    { action: 'addUser', user, passwordHash: new Uint8Array(0), hasNoPassword: true },
    { action: 'addRole', role: user },
    { action: 'grantRole', user, role: user },
    ...[Buffer.from(user), Buffer.from(`machine/${user}`)].map(
      (key): AuthChange => ({
        action: 'grantPermission',
        role: user,
        permission: { type: 'readWrite', key, rangeEnd: prefixEnd(key) },
      }),
    ),
  ]),
  { action: 'enable' },
]

/** Takes one unit of a limit for a user, and returns whether it was given. */
export type Take = (user: string) => boolean | Promise<boolean>

/** Returns how many units the user gets before the first refusal, up to `countMax`. */
export async function takeAll(take: Take, user: string, countMax = 50_000): Promise<number> {
  let count = 0
  while (count < countMax && (await take(user))) count++
  return count
}

/** Lets `hog` take all that it can, then `other` one unit, and then root the rest. */
export async function contend(take: Take) {
  const hog = await takeAll(take, 'hog')
  const other = await takeAll(take, 'other', 1)
  return { hog, other, root: await takeAll(take, 'root') }
}
