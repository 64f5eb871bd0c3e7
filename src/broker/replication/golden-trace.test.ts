import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import type { Millis, NodeId, Offset } from '../../base/units.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import type { FetchRequest, FetchResponse } from '../../protocol/messages/fetch.ts'
import { PartitionController, type Proposal } from '../../sim/replication/partition-controller.ts'
import { type BrokerWorld, SimulatedBroker } from '../../sim/replication/simulated-broker.ts'
import type { PartitionEffect } from './partition-replica.ts'

const replicas = [1, 2, 3]
const latencyMs: Millis = 1
const requestTimeoutMs: Millis = 300
const produceTimeoutMs: Millis = 5_000

/**
 * Runs the leader and the followers of one partition against each other and the controller, and records their effects as text. A log is
 * shown as the leader epoch of each record. Each message takes 1 ms. Fetches appear only through their effects.
 */
class Trace implements BrokerWorld {
  now: Millis = 0
  readonly prng = new Prng(1)
  readonly options = { replicaLagTimeMaxMs: 1_000, fetchWaitMs: 100, sessionSlots: 10, batch: 10, minIsr: 2 }
  /** Fetches from and to these brokers are dropped. */
  readonly disconnected = new Set<NodeId>()
  readonly controller = new PartitionController(replicas, this.options.minIsr)
  private readonly brokers = replicas.map((id) => new SimulatedBroker(id, this, this.controller.image))
  private readonly timers: { readonly at: Millis; readonly run: () => void }[] = []
  private readonly lines: string[] = []

  /** Broker 1 leads an empty log in epoch 0, and all replicas are in the ISR. */
  constructor() {
    this.step('', 10)
    this.lines.length = 0
  }

  /** Runs `action`, gives every broker the latest metadata, and advances time. */
  step(text: string, ms: Millis, action?: () => void): void {
    this.lines.push(`> ${text}`)
    action?.()
    this.publishMetadata()
    const until = this.now + ms
    for (let timer = this.timers[0]; timer !== undefined && timer.at <= until; timer = this.timers[0]) {
      this.timers.shift()
      this.now = timer.at
      timer.run()
    }
    this.now = until
  }

  /** Appends one record with acks=all. The ticket is its offset. */
  produce(text: string, id: NodeId): void {
    const broker = this.broker(id)
    this.step(text, 10, () => {
      const error = broker.machine.appendError(-1)
      if (error !== ErrorCode.NONE) return this.note(broker, `rejects the record: ${errorName(error)}`)
      const lastOffset = broker.produce(this.now)
      broker.input({ type: 'produce', ticket: lastOffset, lastOffset, deadline: this.now + produceTimeoutMs })
    })
  }

  assertText(expected: string): void {
    assert.equal(this.lines.join('\n'), expected.trim())
  }

  after(_broker: SimulatedBroker, delay: Millis, run: () => void): void {
    const at = this.now + Math.max(0, delay)
    this.timers.splice(this.timers.findLastIndex((it) => it.at <= at) + 1, 0, { at, run })
  }

  sendFetch(from: SimulatedBroker, to: NodeId, request: FetchRequest, onResponse: (response: FetchResponse | null) => void): void {
    const send = (deliver: () => void): void => {
      if (this.disconnected.has(from.id) || this.disconnected.has(to)) this.after(from, requestTimeoutMs, () => onResponse(null))
      else this.after(from, latencyMs, deliver)
    }
    send(() => this.broker(to).handleFetch(request, (response) => send(() => onResponse(response))))
  }

  sendProposal(from: SimulatedBroker, proposal: Proposal): void {
    this.after(from, 2 * latencyMs, () => {
      const response = this.controller.alterPartition(from.id, from.brokerEpoch, proposal)
      from.input({ type: 'isrResponse', proposal: proposal.proposal, response })
      this.publishMetadata()
    })
  }

  onEffect(broker: SimulatedBroker, effect: PartitionEffect): void {
    this.note(broker, textOf(effect))
  }

  onAppend(broker: SimulatedBroker): void {
    this.note(broker, `appends offset ${broker.log.end - 1}: ${logOf(broker)}`)
  }

  onTruncate(broker: SimulatedBroker, before: Offset): void {
    this.note(broker, `truncates from offset ${before} to ${broker.log.end}: ${logOf(broker)}`)
  }

  private publishMetadata(): void {
    for (const broker of this.brokers) broker.applyImage(this.controller.image, this.controller.history.length)
  }

  private broker(id: NodeId): SimulatedBroker {
    return this.brokers.find((it) => it.id === id) ?? assert.fail(`no broker ${id}`)
  }

  private note({ id }: SimulatedBroker, text: string | null): void {
    if (text !== null) this.lines.push(`  ${id} ${text}`)
  }
}

const logOf = ({ log }: SimulatedBroker): string => `[${log.entries.map((it) => `e${it.epoch}`).join(' ')}]`

function textOf(effect: PartitionEffect): string | null {
  switch (effect.type) {
    case 'highWatermark':
      return `has high watermark ${effect.offset}`
    case 'produceDone':
      return effect.error === ErrorCode.NONE
        ? `acknowledges offset ${effect.ticket}`
        : `fails offset ${effect.ticket}: ${errorName(effect.error)}`
    case 'proposeIsr':
      return `proposes ISR [${effect.isr.map((it) => it.brokerId).join(' ')}]`
    case 'isrChanged':
      return `has ISR [${effect.isr.join(' ')}]`
    case 'becameLeader':
      return `leads epoch ${effect.epoch} from offset ${effect.epochStartOffset}`
    case 'becameFollower':
      return `follows ${effect.leader} in epoch ${effect.epoch}`
    default:
      return null
  }
}

test('Golden trace of the high watermark, which follows the slowest ISR member', () => {
  const trace = new Trace()
  trace.produce('produce to 1', 1)
  trace.step("the followers' fetches return empty, with the high watermark", 100)
  trace.disconnected.add(3)
  trace.produce('3 is disconnected; produce to 1', 1)
  trace.step('3 reconnects before replica.lag.time.max.ms', 600, () => trace.disconnected.clear())
  trace.produce('produce to follower 2', 2)
  trace.assertText(`
> produce to 1
  1 appends offset 0: [e0]
  2 appends offset 0: [e0]
  3 appends offset 0: [e0]
  1 has high watermark 1
  1 acknowledges offset 0
> the followers' fetches return empty, with the high watermark
  2 has high watermark 1
  3 has high watermark 1
> 3 is disconnected; produce to 1
  1 appends offset 1: [e0 e0]
  2 appends offset 1: [e0 e0]
> 3 reconnects before replica.lag.time.max.ms
  3 appends offset 1: [e0 e0]
  1 has high watermark 2
  1 acknowledges offset 1
  3 has high watermark 2
  2 has high watermark 2
> produce to follower 2
  2 rejects the record: NOT_LEADER_OR_FOLLOWER
`)
})

test('Golden trace of an ISR that shrinks and expands', () => {
  const trace = new Trace()
  trace.step('3 is disconnected, but lacks no record, so it stays in the ISR', 2_000, () => trace.disconnected.add(3))
  trace.produce('produce to 1', 1)
  trace.step('3 has lagged for replica.lag.time.max.ms', 1_200)
  trace.step('3 reconnects', 600, () => trace.disconnected.clear())
  trace.assertText(`
> 3 is disconnected, but lacks no record, so it stays in the ISR
> produce to 1
  1 appends offset 0: [e0]
  2 appends offset 0: [e0]
> 3 has lagged for replica.lag.time.max.ms
  1 proposes ISR [1 2]
  1 has ISR [1 2]
  1 has high watermark 1
  1 acknowledges offset 0
  2 has high watermark 1
> 3 reconnects
  3 appends offset 0: [e0]
  3 has high watermark 1
  1 proposes ISR [1 2 3]
  1 has ISR [1 2 3]
`)
})

test('Golden trace of an ISR below min.insync.replicas, which commits nothing', () => {
  const trace = new Trace()
  trace.disconnected.add(2).add(3)
  trace.produce('both followers are disconnected; produce to 1', 1)
  trace.step('both have lagged for replica.lag.time.max.ms', 1_200)
  trace.produce('produce to 1', 1)
  trace.step('2 reconnects, and joins only with the uncommitted record', 600, () => trace.disconnected.delete(2))
  trace.assertText(`
> both followers are disconnected; produce to 1
  1 appends offset 0: [e0]
> both have lagged for replica.lag.time.max.ms
  1 proposes ISR [1]
  1 has ISR [1]
> produce to 1
  1 rejects the record: NOT_ENOUGH_REPLICAS
> 2 reconnects, and joins only with the uncommitted record
  2 appends offset 0: [e0]
  1 proposes ISR [1 2]
  1 has ISR [1 2]
  1 has high watermark 1
  1 acknowledges offset 0
  2 has high watermark 1
`)
})

test('Golden trace of a former leader that truncates its uncommitted record', () => {
  const trace = new Trace()
  trace.produce('produce to 1', 1)
  trace.disconnected.add(1)
  trace.produce('1 is disconnected; produce to 1', 1)
  trace.step('the controller fences 1', 10, () => trace.controller.fence(1))
  trace.produce('produce to 2', 2)
  trace.step('1 reconnects; its fetch shows that epoch 0 ends at offset 1 on the leader', 600, () => trace.disconnected.clear())
  trace.step('the controller unfences 1, so it may join the ISR', 300, () => {
    trace.controller.unfence(1, trace.controller.image.brokers.get(1)?.brokerEpoch ?? -1)
  })
  trace.assertText(`
> produce to 1
  1 appends offset 0: [e0]
  2 appends offset 0: [e0]
  3 appends offset 0: [e0]
  1 has high watermark 1
  1 acknowledges offset 0
> 1 is disconnected; produce to 1
  1 appends offset 1: [e0 e0]
> the controller fences 1
  1 fails offset 1: NOT_LEADER_OR_FOLLOWER
  1 follows 2 in epoch 1
  2 leads epoch 1 from offset 1
  3 follows 2 in epoch 1
  2 has high watermark 1
  3 has high watermark 1
> produce to 2
  2 appends offset 1: [e0 e1]
  3 appends offset 1: [e0 e1]
  2 has high watermark 2
  2 acknowledges offset 1
> 1 reconnects; its fetch shows that epoch 0 ends at offset 1 on the leader
  3 has high watermark 2
  1 truncates from offset 2 to 1: [e0]
  1 appends offset 1: [e0 e1]
  1 has high watermark 2
> the controller unfences 1, so it may join the ISR
  2 proposes ISR [2 3 1]
  2 has ISR [2 3 1]
`)
})
