// The cluster's alarms, as in etcd. They are part of the replicated state. Each is raised for one
// member, and all members obey it until it is cleared. A member's knowledge of its own quota and
// disk is in store/node/status.ts.

import type { MemberId } from '../../wire/raft-types.ts'
import type * as wire from '../../wire/request.gen.ts'

export interface RaisedAlarm {
  /** The member need not belong to the cluster. */
  readonly memberId: MemberId
  readonly alarm: 'NOSPACE' | 'CORRUPT'
}

export interface AlarmChange extends RaisedAlarm {
  /**
   * `refuseWrite` is logged in place of a write that exceeds the quota. It raises the alarm, and
   * its outcome is the write's refusal.
   */
  readonly action: 'raise' | 'end' | 'refuseWrite'
}

/** The list needs a limit, because clients may raise alarms for any ID. */
export const ALARMS_MAX = 256

export class Alarms {
  #all: readonly RaisedAlarm[]

  constructor(all: readonly RaisedAlarm[] = []) {
    this.#all = all
  }

  /** The alarms in the order in which they were raised. A returned list is never modified. */
  get all(): readonly RaisedAlarm[] {
    return this.#all
  }

  has(alarm: RaisedAlarm['alarm']): boolean {
    for (const one of this.#all) if (one.alarm === alarm) return true
    return false
  }

  /** Returns true if the alarm is raised afterwards. */
  raise(one: RaisedAlarm): boolean {
    if (this.#all.some((other) => isSame(one, other))) return true
    if (this.#all.length >= ALARMS_MAX) return false
    this.#all = [...this.#all, one]
    return true
  }

  /** Returns true if the alarm was raised before. */
  end(one: RaisedAlarm): boolean {
    const before = this.#all.length
    this.#all = this.#all.filter((other) => !isSame(one, other))
    return this.#all.length < before
  }

  refusalOf(
    whenCorrupt: 'refused' | 'applied',
    costBytes: number,
  ): 'corrupt' | 'spaceAlarm' | undefined {
    if (whenCorrupt === 'refused' && this.has('CORRUPT')) return 'corrupt'
    return costBytes > 0 && this.has('NOSPACE') ? 'spaceAlarm' : undefined
  }
}

function isSame(a: RaisedAlarm, b: RaisedAlarm): boolean {
  return a.memberId === b.memberId && a.alarm === b.alarm
}

export function fromAlarm({ memberId, alarm }: RaisedAlarm): wire.RaisedAlarm {
  return { memberId, isCorrupt: alarm === 'CORRUPT' }
}

export function toAlarm({ memberId, isCorrupt }: wire.RaisedAlarm): RaisedAlarm {
  return { memberId: memberId as MemberId, alarm: isCorrupt ? 'CORRUPT' : 'NOSPACE' }
}

export function fromAlarmChange(change: AlarmChange): wire.AlarmChange {
  const { action } = change
  return { ...fromAlarm(change), ends: action === 'end', refusesWrite: action === 'refuseWrite' }
}

export function toAlarmChange(change: wire.AlarmChange): AlarmChange {
  const raising = change.refusesWrite ? 'refuseWrite' : 'raise'
  return { ...toAlarm(change), action: change.ends ? 'end' : raising }
}
