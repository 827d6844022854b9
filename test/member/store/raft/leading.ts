// Helpers that create a leader of any configuration, and send it responses in its current term.

import type { PeerMessage } from '../../../../member/src/wire/raft-message.ts'
import type { ConfChange, ConfState } from '../../../../member/src/wire/raft-types.ts'
import { appendResp, lone, type LoneNode, type LoneOptions, voteResp } from './builders.ts'
import { confStateOf, memberId, memberNumber } from './cluster.ts'

/** A joint configuration from the voters {1, 2, 3} to {1, 4, 5}, with the learner 6. */
export const JOINT: ConfState = {
  ...confStateOf([1, 4, 5], [6]),
  votersOutgoing: [1, 2, 3].map(memberId),
}

/** Grants member 1 every vote that it requests. */
export function elect(member: LoneNode): LoneNode {
  const asked = receivers(member.campaign(), 'MsgPreVote')
  const term = member.node.term + 1
  for (const type of ['MsgPreVoteResp', 'MsgVoteResp'] as const) {
    for (const from of asked) member.step(voteResp({ from, term, type }))
  }
  if (member.node.role !== 'leader') throw new Error('it was not elected')
  return member
}

/** A leader whose peers have all of its log. */
export function settledLeader(options: LoneOptions = {}): LoneNode {
  const member = elect(lone(options))
  for (const { id } of member.node.status().progress) acknowledge(member, memberNumber(id))
  return member
}

export function acknowledge(member: LoneNode, from: number): readonly PeerMessage[] {
  const { term, lastIndex } = member.node.status()
  return member.step(appendResp({ from, term, index: lastIndex }))
}

export function route(member: LoneNode, from: number): Pick<PeerMessage, 'from' | 'to' | 'term'> {
  return { from: memberId(from), to: memberId(1), term: member.node.term }
}

export function respondToHeartbeat(
  member: LoneNode,
  from: number,
  context = '',
): readonly PeerMessage[] {
  return member.step({ type: 'MsgHeartbeatResp', ...route(member, from), context })
}

/** Ticks while the `heard` peers respond to heartbeats, and returns the messages sent. */
export function pass(member: LoneNode, ticks: number, heard: readonly number[]): PeerMessage[] {
  const sent: PeerMessage[] = []
  for (let i = 0; i < ticks; i++) {
    member.node.tick()
    sent.push(...member.flush(), ...heard.flatMap((from) => respondToHeartbeat(member, from)))
  }
  return sent
}

export function receivers(messages: readonly PeerMessage[], type: PeerMessage['type']): number[] {
  return messages.filter((message) => message.type === type).map(({ to }) => memberNumber(to))
}

export function changeOf(type: ConfChange['changes'][number]['type'], id: number): ConfChange {
  const changes = [{ type, memberId: memberId(id) }]
  return { changes, transition: 'auto', context: new Uint8Array(0) }
}

/** Requests a read, and returns the context of the round that confirms it. */
export function read(member: LoneNode, context: string): string {
  member.node.readIndex(context)
  return member.flush().find((message) => message.type === 'MsgHeartbeat')!.context
}

export function confirmedReads(member: LoneNode): string[] {
  return member.readies.flatMap(({ readStates }) => readStates.map(({ context }) => context))
}
