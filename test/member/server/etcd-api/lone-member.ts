// Provides the services of a member that has only a key space. Tests write to the store directly,
// and no request is refused.

import { GRPC_SETTINGS } from '../../../support/grpc-settings.ts'
import { systemClock } from '../../../../lib/clock.ts'
import { Services } from '../../../../member/src/server/etcd-api/service-context.ts'
import type { Store } from '../../../../member/src/store/mvcc/store.ts'
import type { Admission } from '../../../../member/src/store/node/requests/admission.ts'
import type { ServingMember } from '../../../../member/src/store/node/facade.ts'
import { Watching } from '../../../../member/src/store/node/requests/watching.ts'
import { LoadSampler } from '../../../../member/src/store/node/usage/load-sampler.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { openAccess } from '../../../support/open-access.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

interface LoneMember {
  readonly store: Store
  readonly timers: ManualTimers
  readonly member: ServingMember
  /** Suitable only for long-lived calls, which need no admission slot. */
  readonly services: Services
  /** Notifies the watchers. Call it after each write. */
  readonly notifyWatchers: () => void
}

export function loneMember(store: Store): LoneMember {
  const timers = new ManualTimers()
  const watching = new Watching(timers, store)
  const member = {
    clusterId: '1',
    memberId: '2',
    term: 1,
    isLearner: false,
    stateMachine: { store },
    requests: { confirm: () => Promise.resolve(), load: new LoadSampler(systemClock) },
    access: openAccess(store),
    watching,
  } as unknown as ServingMember
  const services = new Services({
    budget: new ByteBudget(),
    ...GRPC_SETTINGS,
    node: { serving: member },
    admission: undefined as unknown as Admission,
    clock: timers,
    timers,
    log: { error: () => undefined },
    requestTimeoutMs: 1000,
    messageBytesMax: () => 1000,
  })
  return { store, timers, member, services, notifyWatchers: () => watching.applied() }
}
