import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { type Epoch, NO_NODE, type NodeId } from '../../base/units.ts'
import { EMPTY_LOG } from './log-shape.ts'
import type { CallId, RaftEffect, RaftInput, RaftReply, RaftRequest, RaftResponse, VoterChange } from './messages.ts'
import { Raft } from './raft.ts'
import { defaultTiming } from './roles.ts'
import { bootstrapOffset } from './voter-set-history.ts'
import { supportedKraftVersions, type Voter, VoterSet } from './voters.ts'

const voter = (id: NodeId): Voter => ({
  id,
  directoryId: `disk-${id}`,
  endpoints: [{ name: 'CONTROLLER', host: `controller-${id}`, port: 9093 }],
  kraftVersions: supportedKraftVersions,
})

interface Node {
  readonly id: NodeId
  readonly raft: Raft
  /** One entry per offset. */
  readonly log: { readonly epoch: Epoch; readonly voters: VoterSet | null }[]
  /** The records of the fetch response that is being handled. */
  fetched: Node['log']
  role: string
}

/**
 * Runs Raft machines against each other, and records their messages, writes and roles as text. Messages and fsyncs complete in the order
 * in which they began. Time passes only when the test asks for it. Fetches appear only through their effects.
 */
class Trace {
  /** Messages from and to these nodes are dropped. */
  readonly isolated = new Set<NodeId>()
  private readonly nodes = new Map<NodeId, Node>()
  private readonly callers: { readonly node: Node; readonly call: CallId }[] = []
  private readonly queue: (() => void)[] = []
  private readonly lines: string[] = []
  private now = 0
  private changes = 0

  constructor(voters: readonly NodeId[], observers: readonly NodeId[] = []) {
    const records = [{ offset: bootstrapOffset, voters: new VoterSet(voters.map(voter)) }]
    for (const id of [...voters, ...observers]) {
      const raft = new Raft({
        local: voter(id),
        voters: null,
        dynamic: { records, bootstrapServers: 0, endpoints: voter(id).endpoints, autoJoin: false },
        observer: false,
        loss: null,
        timing: defaultTiming,
        state: { epoch: 0, leaderId: NO_NODE, voted: null },
        log: EMPTY_LOG,
        random: new Prng(id),
      })
      this.nodes.set(id, { id, raft, log: [], fetched: [], role: 'unattached in epoch 0' })
      raft.step(this.now, { kind: 'start' })
    }
  }

  /** A quorum that node 1 leads, with an empty trace. */
  static elected(voters: readonly NodeId[], observers: readonly NodeId[] = []): Trace {
    const trace = new Trace(voters, observers)
    trace.timeOut('', 1)
    trace.lines.length = 0
    return trace
  }

  /** Fires the timers of each node until it asks for pre-votes. */
  timeOut(text: string, ...ids: NodeId[]): void {
    this.run(text, () => {
      for (const node of ids.map((id) => this.node(id))) while (node.raft.role !== 'prospective') this.wake(node)
    })
  }

  /** Fires the timers of all nodes in order, until the node has this role. */
  until(text: string, id: NodeId, role: Raft['role']): void {
    const node = this.node(id)
    this.run(text, () => {
      while (node.raft.role !== role) {
        this.wake([...this.nodes.values()].reduce((a, b) => (b.raft.wakeAt() < a.raft.wakeAt() ? b : a)))
        this.deliver()
      }
    })
  }

  input(text: string, id: NodeId, input: RaftInput): void {
    this.run(text, () => this.step(this.node(id), input))
  }

  change(text: string, id: NodeId, change: VoterChange): void {
    this.input(text, id, { kind: 'changeVoters', ticket: ++this.changes, change })
  }

  assertText(expected: string): void {
    assert.equal(this.lines.join('\n'), expected.trim())
  }

  private run(text: string, action: () => void): void {
    this.lines.push(`> ${text}`)
    action()
    this.deliver()
  }

  private deliver(): void {
    while (this.queue.length > 0) this.queue.shift()?.()
  }

  private node(id: NodeId): Node {
    return this.nodes.get(id) ?? assert.fail(`no node ${id}`)
  }

  private wake(node: Node): void {
    this.now = Math.max(this.now, node.raft.wakeAt())
    assert.ok(this.now < 60_000, `node ${node.id} is stuck:\n${this.lines.join('\n')}`)
    this.apply(node, node.raft.wake(this.now))
  }

  private step(node: Node, input: RaftInput): void {
    this.apply(node, node.raft.step(this.now, input))
    if (node.raft.wakeAt() === this.now) this.wake(node)
  }

  private note({ id }: Node, text: string | null): void {
    if (text !== null) this.lines.push(`  ${id} ${text}`)
  }

  private apply(node: Node, effects: readonly RaftEffect[]): void {
    const role = `${node.raft.role} in epoch ${node.raft.epoch}`
    if (role !== node.role) this.note(node, `is ${role}`)
    node.role = role
    for (const effect of effects) {
      this.note(node, this.perform(node, effect))
      if (!('write' in effect)) continue
      const written = this.write(node, effect)
      this.queue.push(() => {
        this.note(node, `fsynced ${written}`)
        this.step(node, { kind: 'persisted', write: effect.write })
      })
    }
  }

  /** Returns the text for the trace, if any. */
  private perform(node: Node, effect: RaftEffect): string | null {
    if (effect.kind === 'send') {
      const { request, call, to } = effect
      const ticket = this.callers.push({ node, call }) - 1
      return this.transmit(node, to, requestText(request), () => this.step(this.node(to), { kind: 'request', ticket, request }))
    }
    if (effect.kind === 'reply') {
      const { node: caller, call } = this.callers[effect.ticket] ?? assert.fail('unknown ticket')
      const { reply } = effect
      const { from = 0, to = 0 } = (reply.kind === 'fetch' ? reply.range : null) ?? {}
      const records = node.log.slice(from, to)
      return this.transmit(node, caller.id, replyText(reply), () => {
        caller.fetched = records
        this.step(caller, { kind: 'response', call, response: responseOf(reply, from, records) })
      })
    }
    if (effect.kind === 'probeVoter') {
      const probed = { kind: 'voterProbed', ticket: effect.ticket, kraftVersions: supportedKraftVersions } as const
      return this.transmit(node, effect.id, 'ApiVersions', () => this.step(node, probed))
    }
    if (effect.kind === 'highWatermark') return node.raft.role === 'follower' ? null : `commits up to ${effect.offset}`
    if (effect.kind === 'votersChanged') return `uses voters ${effect.voters?.voters.map(({ id }) => id).join(',')}`
    if (effect.kind === 'voterChangeResult') return `responds to change ${effect.ticket}: ${effect.result.error}`
    return effect.kind === 'shutdownComplete' ? 'has shut down' : null
  }

  private transmit(from: Node, to: NodeId, text: string | null, arrive: () => void): string | null {
    if (this.isolated.has(from.id) || this.isolated.has(to)) return null
    this.queue.push(arrive)
    return text === null ? null : `-> ${to} ${text}`
  }

  private write({ log, fetched }: Node, effect: Extract<RaftEffect, { write: number }>): string {
    const start = log.length
    if (effect.kind === 'persistState') return `epoch ${effect.state.epoch}, vote ${effect.state.voted?.id ?? 'none'}`
    if (effect.kind === 'truncate') return `truncation to ${(log.length = effect.endOffset)}`
    assert.ok(effect.kind !== 'installSnapshot')
    if (effect.kind === 'appendFetched') log.push(...fetched)
    else {
      const { epoch } = effect
      log.push({ epoch, voters: effect.kind === 'appendVoters' ? effect.voters : null })
      if (effect.kind === 'appendLeaderChange' && effect.bootstrapVoters !== null)
        log.push({ epoch, voters: null }, { epoch, voters: effect.bootstrapVoters })
    }
    return `records [${start},${log.length})`
  }
}

function responseOf(reply: RaftReply, from: number, records: Node['log']): RaftResponse {
  assert.ok(reply.kind !== 'fetchSnapshot')
  if (reply.kind !== 'fetch') return reply
  return {
    ...reply,
    batches: records.map(({ epoch }, at) => ({ epoch, baseOffset: from + at, endOffset: from + at + 1 })),
    votersRecords: records.flatMap(({ voters }, at) => (voters === null ? [] : [{ offset: from + at, voters }])),
  }
}

function requestText(request: RaftRequest): string | null {
  if (request.kind === 'vote') return `${request.preVote ? 'PreVote' : 'Vote'}, log end ${request.lastOffset} in epoch ${request.lastEpoch}`
  if (request.kind === 'endQuorumEpoch') return `EndQuorumEpoch, successors ${request.preferredCandidates.map(({ id }) => id).join(',')}`
  return request.kind === 'beginQuorumEpoch' ? 'BeginQuorumEpoch' : null
}

function replyText(reply: RaftReply): string | null {
  if (reply.kind === 'fetch') return reply.diverging && `diverging: epoch ${reply.diverging.epoch} ends at ${reply.diverging.offset}`
  if (reply.error !== 'NONE') return reply.error
  if (reply.kind !== 'vote') return null
  return reply.granted ? 'granted' : 'rejected'
}

const oneRecord: RaftInput = { kind: 'propose', epoch: 1, count: 1 }

test('of two simultaneous candidates one wins, and no vote is sent before its fsync', () => {
  const trace = new Trace([1, 2, 3])
  trace.timeOut('1 and 2 time out together', 1, 2)
  trace.assertText(`
> 1 and 2 time out together
  1 is prospective in epoch 0
  1 -> 2 PreVote, log end 0 in epoch 0
  1 -> 3 PreVote, log end 0 in epoch 0
  2 is prospective in epoch 0
  2 -> 1 PreVote, log end 0 in epoch 0
  2 -> 3 PreVote, log end 0 in epoch 0
  2 -> 1 granted
  3 -> 1 granted
  1 -> 2 granted
  3 -> 2 granted
  1 is candidate in epoch 1
  2 is candidate in epoch 1
  1 fsynced epoch 1, vote 1
  1 -> 2 Vote, log end 0 in epoch 0
  1 -> 3 Vote, log end 0 in epoch 0
  2 fsynced epoch 1, vote 2
  2 -> 1 Vote, log end 0 in epoch 0
  2 -> 3 Vote, log end 0 in epoch 0
  2 -> 1 rejected
  3 is unattached in epoch 1
  1 -> 2 rejected
  3 fsynced epoch 1, vote none
  3 fsynced epoch 1, vote 1
  3 -> 1 granted
  3 -> 2 rejected
  1 is leader in epoch 1
  1 -> 2 BeginQuorumEpoch
  1 -> 3 BeginQuorumEpoch
  2 is unattached in epoch 1
  1 fsynced records [0,3)
  2 is follower in epoch 1
  3 is follower in epoch 1
  2 fsynced records [0,3)
  3 fsynced records [0,3)
  1 commits up to 3
`)
})

test('pre-vote keeps a false alarm from deposing the leader', () => {
  const trace = Trace.elected([1, 2, 3])
  trace.input('3 has one connection to the leader refused', 3, { kind: 'peerRefused', id: 1 })
  trace.timeOut('3 times out early', 3)
  trace.assertText(`
> 3 has one connection to the leader refused
> 3 times out early
  3 is prospective in epoch 1
  3 -> 1 PreVote, log end 3 in epoch 1
  3 -> 2 PreVote, log end 3 in epoch 1
  1 -> 3 rejected
  2 -> 3 rejected
  3 is follower in epoch 1
`)
})

test('only a voter with all committed records replaces the leader, which then truncates its uncommitted record', () => {
  const trace = Trace.elected([1, 2, 3])
  trace.isolated.add(3)
  trace.input('1 appends a record while 3 is isolated', 1, oneRecord)
  trace.isolated.add(1)
  trace.input('1 is isolated too, and appends another', 1, oneRecord)
  trace.isolated.delete(3)
  trace.until('3 is back', 2, 'leader')
  trace.isolated.clear()
  trace.until('1 is back', 1, 'follower')
  trace.assertText(`
> 1 appends a record while 3 is isolated
  1 fsynced records [3,4)
  2 fsynced records [3,4)
  1 commits up to 4
> 1 is isolated too, and appends another
  1 fsynced records [4,5)
> 3 is back
  3 is prospective in epoch 1
  3 -> 2 PreVote, log end 3 in epoch 1
  2 -> 3 rejected
  3 is follower in epoch 1
  2 is prospective in epoch 1
  2 -> 3 PreVote, log end 4 in epoch 1
  3 -> 2 granted
  2 is candidate in epoch 2
  2 fsynced epoch 2, vote 2
  2 -> 3 Vote, log end 4 in epoch 1
  3 is unattached in epoch 2
  3 fsynced epoch 2, vote none
  3 fsynced epoch 2, vote 2
  3 -> 2 granted
  2 is leader in epoch 2
  2 -> 3 BeginQuorumEpoch
  2 fsynced records [4,5)
  3 is follower in epoch 2
  3 fsynced records [3,5)
  2 commits up to 5
> 1 is back
  1 is resigned in epoch 1
  1 -> 2 EndQuorumEpoch, successors 2,3
  1 -> 3 EndQuorumEpoch, successors 2,3
  2 -> 1 FENCED_LEADER_EPOCH
  3 -> 1 FENCED_LEADER_EPOCH
  1 is follower in epoch 2
  1 fsynced epoch 2, vote none
  2 -> 1 diverging: epoch 1 ends at 4
  1 fsynced truncation to 4
  1 fsynced records [4,5)
`)
})

test('a leader that shuts down resigns, and the other voters replace it', () => {
  const trace = Trace.elected([1, 2, 3])
  trace.input('1 shuts down', 1, { kind: 'shutdown' })
  trace.isolated.add(1)
  trace.timeOut('2 times out first', 2)
  trace.assertText(`
> 1 shuts down
  1 is resigned in epoch 1
  1 -> 2 EndQuorumEpoch, successors 2,3
  1 -> 3 EndQuorumEpoch, successors 2,3
  2 is unattached in epoch 1
  3 is unattached in epoch 1
  1 is unattached in epoch 1
  1 has shut down
> 2 times out first
  2 is prospective in epoch 1
  2 -> 3 PreVote, log end 3 in epoch 1
  3 -> 2 granted
  2 is candidate in epoch 2
  2 fsynced epoch 2, vote 2
  2 -> 3 Vote, log end 3 in epoch 1
  3 is unattached in epoch 2
  3 fsynced epoch 2, vote none
  3 fsynced epoch 2, vote 2
  3 -> 2 granted
  2 is leader in epoch 2
  2 -> 3 BeginQuorumEpoch
  2 fsynced records [3,4)
  3 is follower in epoch 2
  3 fsynced records [3,4)
  2 commits up to 4
`)
})

test('an added voter counts at once, and a change is refused until the previous one commits', () => {
  const trace = Trace.elected([1, 2], [3])
  trace.until('observer 3 looks for the leader', 3, 'follower')
  trace.isolated.add(2)
  const { endpoints } = voter(3)
  trace.change('add 3 while 2 is isolated', 1, { kind: 'addVoter', voter: voter(3), endpoints, timeoutMs: 1000, ackWhenCommitted: true })
  trace.change('remove 3, which needs the acknowledgement of 2', 1, { kind: 'removeVoter', voter: voter(3) })
  trace.change('remove 2 meanwhile', 1, { kind: 'removeVoter', voter: voter(2) })
  trace.assertText(`
> observer 3 looks for the leader
  3 is follower in epoch 1
  3 fsynced epoch 1, vote none
  3 fsynced records [0,3)
> add 3 while 2 is isolated
  1 -> 3 ApiVersions
  1 uses voters 1,2,3
  1 fsynced records [3,4)
  3 uses voters 1,2,3
  3 fsynced records [3,4)
  1 commits up to 4
  1 responds to change 1: NONE
> remove 3, which needs the acknowledgement of 2
  1 uses voters 1,2
  1 fsynced records [4,5)
  3 uses voters 1,2
  3 fsynced records [4,5)
> remove 2 meanwhile
  1 responds to change 3: REQUEST_TIMED_OUT
`)
})

test('a leader that removes itself leads until the remaining voters have committed the change', () => {
  const trace = Trace.elected([1, 2, 3])
  trace.change('remove 1', 1, { kind: 'removeVoter', voter: voter(1) })
  trace.assertText(`
> remove 1
  1 uses voters 2,3
  1 fsynced records [3,4)
  2 uses voters 2,3
  3 uses voters 2,3
  2 fsynced records [3,4)
  3 fsynced records [3,4)
  1 is resigned in epoch 1
  1 commits up to 4
  1 responds to change 1: NONE
  1 -> 2 EndQuorumEpoch, successors 2,3
  1 -> 3 EndQuorumEpoch, successors 2,3
  2 is candidate in epoch 2
  3 is unattached in epoch 1
  2 fsynced epoch 2, vote 2
  2 -> 3 Vote, log end 4 in epoch 1
  3 is unattached in epoch 2
  1 is unattached in epoch 2
  3 fsynced epoch 2, vote none
  3 fsynced epoch 2, vote 2
  3 -> 2 granted
  1 fsynced epoch 2, vote none
  2 is leader in epoch 2
  2 -> 3 BeginQuorumEpoch
  2 fsynced records [4,5)
  3 is follower in epoch 2
  3 fsynced records [4,5)
  2 commits up to 5
`)
})
