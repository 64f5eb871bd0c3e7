// Competing producers share one transactional id. Their requests are delayed and duplicated, transactions time out, and coordinator
// changes lose uncommitted records. The checks are zombie fencing (T-5), no capture of a later transaction (T-6) and legal transitions (T-8).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { PreparedTransaction, ProducerCommand, TransactionReply } from './commands.ts'
import { add, Coordinator, end, init, type Producer, summary, timeoutMs } from './fixture.test.ts'
import { isPrepared, type TransactionMetadata, type TransactionState } from './metadata.ts'

const idle: readonly TransactionState[] = ['Empty', 'Ongoing', 'PrepareAbort']
const successors: Readonly<Record<TransactionState, readonly TransactionState[]>> = {
  Empty: idle,
  Ongoing: ['Ongoing', 'PrepareCommit', 'PrepareAbort'],
  PrepareCommit: ['CompleteCommit'],
  PrepareAbort: ['CompleteAbort'],
  CompleteCommit: idle,
  CompleteAbort: idle,
}

/** Producer ids ascend, so this number orders all epochs. Each producer uses it as its partition, to identify its requests in the log. */
const rank = ({ producerId, producerEpoch }: Producer): number => producerId * 32_768 + producerEpoch

class Model {
  readonly coordinator: Coordinator
  private readonly random: Prng
  private readonly bumpsEpoch: boolean
  /** Every identity that a response has returned. */
  private readonly producers: Producer[] = []
  private readonly sent: ProducerCommand[] = []
  private readonly taken: PreparedTransaction[] = []
  private readonly commitRequests = new Set<number>()
  /** Acknowledged EndTxn requests under transaction version 2, by rank. */
  private readonly outcomes = new Map<number, boolean>()
  private fencedBelow = 0
  private unanswered = 0

  constructor(seed: number) {
    this.random = new Prng(seed)
    this.bumpsEpoch = seed % 2 === 0
    const first = new Coordinator()
    first.call(init())
    const log = first.log.map((it) => ({ ...it, metadata: it.metadata && { ...it.metadata, producerEpoch: 32_755 } }))
    this.coordinator = new Coordinator({ transactionVersion: this.random.below(3) }, log)
    this.coordinator.nextProducerId = 2
    this.coordinator.commitsAtOnce = false
  }

  step(): void {
    const { random, coordinator } = this
    const action = random.below(100)
    if (action < 40) this.newRequest()
    else if (action < 52 && this.sent.length > 0) this.deliver(random.pick(this.sent.slice(-12)))
    else if (action < 75) this.commit()
    else if (action < 92 && this.taken.length > 0)
      coordinator.submit({ api: 'markersWritten', transaction: random.pick(this.taken.slice(-2)) })
    else if (action < 98) coordinator.advance(random.chance(0.2) ? timeoutMs : 200)
    else {
      coordinator.wallTime += random.between(-3_600_000, 3_600_000)
      coordinator.failOver(random.chance(0.5) ? coordinator.committedEnd : coordinator.log.length)
    }
    this.takePrepared()
  }

  private commit(): void {
    this.coordinator.commit()
    this.takePrepared()
  }

  private takePrepared(): void {
    const { coordinator } = this
    for (const transaction of coordinator.takePrepared()) {
      const record = coordinator.log[coordinator.committedEnd - 1]?.metadata
      assert.equal(record?.state, transaction.committed ? 'PrepareCommit' : 'PrepareAbort', 'markers precede the commit of the decision')
      assert.equal(rank(record), rank(transaction))
      this.taken.push(transaction)
    }
  }

  private newRequest(): void {
    const { random } = this
    const producer = this.producers.at(random.chance(0.9) ? -1 : -2)
    let command: ProducerCommand
    if (producer === undefined || random.chance(0.06)) command = init(random.chance(0.5) ? producer : undefined)
    else if (random.chance(0.55)) command = add(producer, [rank(producer)], this.bumpsEpoch ? 5 : 3)
    else command = end(producer, random.chance(0.8), this.bumpsEpoch ? 5 : 4)
    if (command.api === 'endTxn' && command.committed) this.commitRequests.add(rank(command))
    this.sent.push(command)
    if (random.chance(0.9)) this.deliver(command)
  }

  private deliver(command: ProducerCommand): void {
    const isZombie = rank(command) < this.fencedBelow
    this.unanswered += 1
    this.coordinator.submit(command, (reply) => {
      this.unanswered -= 1
      if (command.api !== 'initProducerId' && isZombie) assert.doesNotMatch(summary(reply), /^NONE/, 'a fenced producer succeeded')
      this.onReply(command, reply)
    })
  }

  private onReply(command: ProducerCommand, reply: TransactionReply): void {
    if ((reply.api !== 'initProducerId' && reply.api !== 'endTxn') || reply.response.errorCode !== ErrorCode.NONE) return
    if (command.api === 'initProducerId') this.fencedBelow = Math.max(this.fencedBelow, rank(reply.response))
    if (command.api === 'endTxn' && this.bumpsEpoch) {
      assert.equal(this.outcomes.get(rank(command)) ?? command.committed, command.committed, 'both outcomes were acknowledged')
      this.outcomes.set(rank(command), command.committed)
    }
    if (this.producers.every((it) => rank(it) < rank(reply.response)) && reply.response.producerId !== -1)
      this.producers.push(reply.response)
  }

  /** Without further requests, every request gets a response and the last transaction ends. */
  finish(): readonly TransactionMetadata[] {
    const { coordinator } = this
    for (let round = 0; round < 3; round += 1) {
      coordinator.advance(timeoutMs)
      this.commit()
      for (const transaction of this.taken.slice(-1)) coordinator.submit({ api: 'markersWritten', transaction })
      this.commit()
    }
    assert.equal(this.unanswered, 0)
    assert.match(coordinator.trace().at(-1) ?? '', /^(Empty|Complete)/)
    return coordinator.log.flatMap(({ metadata }) => metadata ?? [])
  }

  checkLog(log: readonly TransactionMetadata[]): void {
    const decisions = new Map<number, boolean>()
    for (const [i, after] of log.entries()) {
      const before = log[i - 1]
      if (before === undefined) continue
      assert.ok(successors[before.state].includes(after.state), `${before.state} -> ${after.state}`)
      assert.ok(rank(after) >= rank(before), 'the epoch decreased')
      if (after.state === 'Ongoing') assert.deepEqual(after.topics, [{ topic: 't', partitions: [rank(after)] }])
      if (!isPrepared(after)) continue
      const committed = after.state === 'PrepareCommit'
      assert.deepEqual(after.topics, before.topics)
      assert.ok(!committed || this.commitRequests.has(rank(before)), 'a commit that the producer did not request')
      if (this.bumpsEpoch && before.producerEpoch < 32_767) assert.equal(rank(after), rank(before) + 1)
      decisions.set(rank(before), committed)
    }
    for (const [producer, committed] of this.outcomes) assert.equal(decisions.get(producer), committed, 'an acknowledged outcome is lost')
  }
}

test('transactions stay correct with delayed and duplicated requests and coordinator changes', () => {
  let commits = 0
  let rotations = 0
  for (let seed = 1; seed <= 60; seed += 1) {
    const model = new Model(seed)
    try {
      for (let step = 0; step < 400; step += 1) model.step()
      const log = model.finish()
      model.checkLog(log)
      commits += log.filter(({ state }) => state === 'CompleteCommit').length
      if (log.at(-1)?.producerId !== 1) rotations += 1
    } catch (error) {
      throw new Error(`seed ${seed}: ${model.coordinator.trace().slice(-8).join(', ')}`, { cause: error })
    }
  }
  assert.ok(commits > 100 && rotations > 20, `${commits} commits, ${rotations} rotations`)
})
