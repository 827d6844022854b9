// Deliberate bugs in the order and retries of calls. A process that loads this module first
// (node --import) has the bug that CLIENT_MUTANT names.

import { install, type Patch } from '../../system/sim/patches.ts'

const patchOf = (name: string) => (from: string, to: string) => ({
  file: `member/src/${name}.ts`,
  from,
  to,
})
const order = patchOf('client/key-order')
const queue = patchOf('client/call-queue')
const batch = patchOf('client/batch')
const session = patchOf('client/client-session')

export const MUTANTS: Readonly<Record<string, Patch>> = {
  'writes of a key run concurrently': order(" && kind !== 'write'", ''),
  'a prefix ignores earlier calls': order('const place of earlier', 'const place of []'),
  'a call ignores earlier prefixes': order('this.#levels) joinPrefixes', '[]) joinPrefixes'),
  'a write follows only one of its reads': order('count(group) < group.openCount', 'false'),
  'a read runs after a later write': batch('i < lastFollower', 'false'),
  'a waiting call has no timeout': queue(
    'untimed) this.#timeouts.limit',
    '[]) this.#timeouts.limit',
  ),
  'a retry applies a call that has ended': batch(' || !isOpen(call)', ''),
  'an awaited result is given up': session('this.#awaited[0] ?? 0', 'sequence'),
  'a batch leaves the window': session('+ BATCH_WINDOW', '+ Infinity'),
  'a forgotten batch is always sent again': session('ageMs < idleMs / 2', 'true'),
  'a refused write overtakes its follower': session('i < lastFollower', 'false'),
  'a transaction misses earlier writes': patchOf('sdk/keys')('this.#rpc.queue.hasWrites', 'false'),
  'a lock ends before its writes': patchOf('sdk/held-lock')('writes: [{ key }]', 'writes: []'),
}

const mutant = MUTANTS[process.env['CLIENT_MUTANT'] ?? '']
if (mutant !== undefined) install([mutant])
