// Injects the faults of a run's plan at their times. After `heal`, no link is cut and every member
// runs, but connections that broke silently stay broken.

import type { World } from '../../../member/src/simulator/environment/world.ts'
import type { Connection } from './connection.ts'
import type { Action, Break, Fault } from './fault-plan.ts'
import type { SimMember } from './member.ts'
import type { SimNetwork } from './network.ts'

export class FaultInjector {
  readonly #world: World
  readonly #network: SimNetwork
  readonly #members: readonly SimMember[]
  /** The functions that end the active faults. Each has no effect once it has run. */
  readonly #undo = new Set<() => void>()

  constructor(options: { world: World; network: SimNetwork; members: readonly SimMember[] }) {
    this.#world = options.world
    this.#network = options.network
    this.#members = options.members
  }

  schedule(faults: readonly Fault[], trace: (line: string) => void): void {
    for (const { atMs, action } of faults) {
      const run = (): void => {
        trace(`fault ${JSON.stringify(action)}`)
        this.#do(action)
      }
      this.#world.schedule({ delayMs: atMs, run: () => this.#world.act(run) })
    }
  }

  heal(): void {
    for (const undo of this.#undo) undo()
  }

  #do(action: Action): void {
    const a = this.#members[action.a]!
    const b = 'b' in action ? this.#members[action.b]! : a
    switch (action.type) {
      case 'cut':
        this.#cut(a, b)
        this.#cut(b, a)
        this.#after(action.ms, () => {
          this.#network.heal(a.host, b.host)
          this.#network.heal(b.host, a.host)
        })
        return
      case 'cutOneWay':
        this.#cut(a, b)
        this.#after(action.ms, () => this.#network.heal(a.host, b.host))
        return
      case 'breakConnections':
        for (const connection of this.#between(a, b)) breakConnection(connection, action.how)
        return
      case 'pause':
        a.pause()
        this.#after(action.ms, () => a.resume())
        return
      case 'kill':
        a.kill()
        if (action.moves) a.move()
        this.#after(action.ms, () => this.#start(a))
        return
      case 'stop':
        void a.stop(action.graceMs)
        this.#after(action.graceMs + action.ms, () => this.#start(a))
        return
      case 'forget':
        a.forget(b)
        this.#after(action.ms, () => a.remember(b))
        return
      case 'strangers':
        this.#network.callSilently(a.host, b.url, action.count)
        return
    }
  }

  #cut(a: SimMember, b: SimMember): void {
    this.#network.cut(a.host, b.host)
  }

  /** Starts the member, and gives the others its current address. */
  #start(member: SimMember): void {
    member.start()
    for (const other of this.#members) other.setPeers()
  }

  #between(a: SimMember, b: SimMember): readonly Connection[] {
    const hosts = [a.host, b.host]
    return this.#network.connections.filter(
      ({ from, to }) => hosts.includes(from) && hosts.includes(to),
    )
  }

  #after(ms: number, act: () => void): void {
    const undo = (): void => {
      if (this.#undo.delete(undo)) act()
    }
    this.#undo.add(undo)
    this.#world.schedule({ delayMs: ms, run: () => this.#world.act(undo) })
  }
}

function breakConnection(connection: Connection, how: Break): void {
  switch (how) {
    case 'reset':
      connection.reset()
      return
    case 'forget':
      connection.forget()
      return
    case 'endThere':
      connection.endHalf('dialler')
      return
    case 'endBack':
      connection.endHalf('acceptor')
      return
    case 'damage':
      // The transport detects damage only in messages. A snapshot's receiver checks its bytes
      // itself.
      if (connection.isLink) connection.damage()
      return
  }
}
