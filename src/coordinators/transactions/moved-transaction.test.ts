import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { producerIdRangeSize, producerIdRangeStart } from '../../metadata/producer-id-ranges.ts'
import { type Site, unlinkedSite } from '../../metadata/site.ts'
import type { Owner } from '../../protocol/messages/move-transactions.ts'
import type { ProducerCommand } from './commands.ts'
import { add, addOffsets, Coordinator, end, init, noProducer, type Producer, summary } from './fixture.test.ts'
import { type MoveState, newMetadata, noMove, stateNames, type TransactionMetadata } from './metadata.ts'
import { addsAndCommitsNothing } from './moved-producers.ts'
import { endingOf, remoteOf, type Standing, standingOf } from './moved-transaction.ts'
import { transactionRecord } from './records.ts'

const stateOf = ({ log }: Coordinator): TransactionMetadata | undefined => log.at(-1)?.metadata ?? undefined
const listAll = { api: 'listOwners', openOnly: false, topics: null, changedWithinMs: -1, usedProducerId: -1 } as const

/** The version of the coordinator's APIs: kafkajs, a client that can ask for a new epoch (KIP-360), and transaction version 2. */
type Version = 1 | 3 | 5

/**
 * Two linked sites with real coordinators, and the producers of one transactional id. Each write goes to a partition of its own, so the
 * commit markers show which writes are visible.
 */
class Sites {
  private readonly random: Prng
  private readonly seen: Set<string>
  private readonly version: Version
  private active = new Coordinator()
  private standby = new Coordinator()
  private switches = 0
  private ranges = 0
  /** The source's transactional id has been copied since the last producer started. */
  private isCopied = false
  /** The copy on the active site lacks the producer's id, so a successor cannot name it as replaced. */
  private isUnknown = false
  private producer = noProducer
  private zombies: Producer[] = []
  private writeCount = 0
  /** The writes of the application's transaction. */
  private writes: number[] = []
  /** The application must repeat its commit until it has a response. */
  private phase: 'writing' | 'committing' | 'aborting' = 'writing'
  /** A failover, or a promotion and its failback, has come between the commit and its response. */
  private isExempt = false
  private switchesAtCommit = 0
  private readonly visible = new Set<number>()
  private readonly aborted: number[] = []
  private commits = 0

  constructor(seed: number, seen: Set<string>) {
    this.random = new Prng(seed)
    this.seen = seen
    this.version = this.random.pick([1, 3, 5])
    // Both sites give the transactional id the same producer id.
    if (this.random.chance(0.3)) for (const site of [this.active, this.standby]) site.call(init())
    this.restartApplication()
    this.link()
  }

  step(): void {
    for (const site of [this.active, this.standby]) site.advance(1)
    const event = this.random.below(20)
    if (event === 0) this.restartApplication()
    else if (event === 1) this.copy(false)
    else if (event === 2) this.cancelPromotion()
    else if (event === 3) this.switchSites(true)
    else if (event === 4) this.switchSites(false)
    else if (event === 5) this.tryZombie()
    else this.runApplication(this.random.chance(0.25))
    assert.ok(!this.aborted.some((it) => this.visible.has(it)), 'an aborted write is visible')
  }

  /** Without further faults, the application commits again after one abort. */
  finish(): void {
    const target = this.commits + 2
    for (let request = 0; request < 40 && this.commits < target; request += 1) this.runApplication(false)
    assert.equal(this.commits, target)
  }

  private configure(coordinator: Coordinator, site: Partial<Site>): void {
    coordinator.site = { ...coordinator.site, ...site }
    coordinator.failOver()
  }

  /** The standby site begins to mirror the active one, and takes a new range of producer ids. */
  private link(): void {
    this.ranges += 1
    const range = this.ranges * producerIdRangeSize
    this.standby.nextProducerId = range
    this.configure(this.standby, { isLinked: true, hasMirrors: true, mayBeShared: (id) => producerIdRangeStart(id) !== range })
    this.copy(false)
  }

  private copy(isFinal: boolean): void {
    const [listed] = this.active.submit(listAll)
    for (const owner of listed?.api === 'listOwners' ? listed.response.owners : [])
      assert.equal(this.standby.call({ api: 'copyOwner', transactionalId: 'id', owner, isFinal }), 'NONE')
    this.isCopied = true
  }

  /** The producer's new id then takes the place of the one that it has replaced. */
  private cancelPromotion(): void {
    this.drain()
    this.zombies = []
  }

  /** The steps of a promotion before the switch. */
  private drain(): void {
    this.active.call({ api: 'interrupt', transactionalId: 'id', startTimestamp: stateOf(this.active)?.startTimestamp ?? -1 })
    this.writeMarkers()
    this.copy(true)
  }

  private switchSites(wasPromoted: boolean): void {
    if (wasPromoted) this.drain()
    if (this.phase === 'committing' && (!wasPromoted || this.switches > this.switchesAtCommit)) this.isExempt = true
    if (!this.isCopied) this.zombies = []
    this.isUnknown = remoteOf(stateOf(this.standby))?.producerId !== this.producer.producerId
    this.switches += 1
    ;[this.active, this.standby] = [this.standby, this.active]
    this.configure(this.active, { hasMirrors: false, switchNumber: this.switches, wasPromoted, hasSwitchedBack: this.switches > 1 })
    this.link()
  }

  private writeMarkers(): void {
    for (const { committed, topics } of this.active.writeMarkers()) {
      if (!committed) continue
      const writes = topics.flatMap((it) => it.partitions)
      assert.deepEqual(writes, this.writes, 'a transaction commits in part')
      for (const it of writes) this.visible.add(it)
    }
  }

  private send(command: ProducerCommand): { readonly error: string; readonly next: Producer } {
    const facts = { site: this.active.site, current: stateOf(this.active) }
    const standing = standingOf(facts, command)
    this.seen.add(standing === 'moved' && command.api === 'endTxn' ? endingOf(facts, command) : standing)
    const replies = this.active.submit(command)
    this.writeMarkers()
    const [error = '', producerId = -1, producerEpoch = -1] = summary(replies[0]).split(/[ :]/)
    return { error, next: producerId === -1 ? command : { producerId: Number(producerId), producerEpoch: Number(producerEpoch) } }
  }

  private restartApplication(): void {
    if (this.isUnknown) this.zombies = []
    else if (this.producer !== noProducer) this.zombies.push(this.producer)
    const { error, next } = this.send(init())
    assert.equal(error, 'NONE')
    this.producer = next
    this.isCopied = false
    this.endTransaction()
  }

  private endTransaction(): void {
    this.writes = []
    this.phase = 'writing'
    this.isExempt = false
    this.isUnknown = false
  }

  /** A zombie can do nothing that disturbs its successor, which `runApplication` would notice. */
  private tryZombie(): void {
    const zombie = this.zombies.at(-1)
    if (zombie === undefined) return
    assert.notEqual(this.send(add(zombie, [0], 3)).error, 'NONE')
    assert.notEqual(this.send(init(zombie)).error, 'NONE')
  }

  private runApplication(losesResponse: boolean): void {
    if (this.phase === 'writing' && this.writes.length > 0 && this.random.chance(0.6)) {
      this.phase = 'committing'
      this.switchesAtCommit = this.switches
    }
    if (this.phase === 'writing') this.write()
    else if (this.phase === 'committing') this.commit(losesResponse)
    else this.abort(losesResponse)
  }

  private write(): void {
    this.writeCount += 1
    this.writes.push(this.writeCount)
    const command = add(this.producer, [this.writeCount], this.version)
    const added = this.send(command)
    // The partition's leader verifies the write of an older client.
    const { error } = added.error === 'NONE' ? this.send({ ...command, version: 4, verifyOnly: true }) : added
    if (error === 'NONE') return
    assert.equal(error, 'UNKNOWN_PRODUCER_ID')
    this.phase = 'aborting'
  }

  private commit(losesResponse: boolean): void {
    const { error, next } = this.send(end(this.producer, true, this.version))
    if (losesResponse) return
    const isVisible = this.writes.every((it) => this.visible.has(it))
    if (error !== 'NONE') {
      assert.equal(error, 'UNKNOWN_PRODUCER_ID')
      assert.ok(!isVisible || this.isExempt, 'a completed commit is refused')
      this.phase = 'aborting'
      return
    }
    assert.ok(isVisible, 'a confirmed commit has not happened')
    this.producer = next
    this.commits += 1
    this.endTransaction()
  }

  private abort(losesResponse: boolean): void {
    const command = end(this.producer, false, this.version)
    const first = this.send(command)
    const checked = { ...command, isProducerIdFree: this.version === 1 || this.random.chance(0.5) }
    const { error, next } = first.error === 'UNKNOWN_PRODUCER_ID' ? this.send(checked) : first
    if (losesResponse) return
    // The producer has returned to the site that completed the commit.
    if (error === 'INVALID_TXN_STATE' && this.isExempt) return this.restartApplication()
    assert.equal(error, 'NONE')
    if (!this.isExempt) this.aborted.push(...this.writes)
    const bumped = this.version === 3 ? this.send(init(next)) : { error, next }
    assert.equal(bumped.error, 'NONE')
    this.producer = bumped.next
    this.endTransaction()
  }
}

test('across any switches, a transaction is visible in full or not at all, as its producer was told, and the producer continues', () => {
  const seen = new Set<string>()
  for (let seed = 1; seed <= 400; seed += 1) {
    try {
      const sites = new Sites(seed, seen)
      for (let step = 0; step < 40; step += 1) sites.step()
      sites.finish()
    } catch (cause) {
      throw new Error(`seed ${seed}`, { cause })
    }
  }
  const aborts = ['abort', 'abort-with-unchecked-id', 'abort-with-usable-id', 'abort-with-unusable-id']
  assert.deepEqual(seen, new Set(['local', 'moved', 'adopted', 'zombie', 'confirmed-commit', 'unconfirmed-commit', ...aborts]))
})

const at = (producerId: number, producerEpoch: number): Producer => ({ producerId, producerEpoch })
const remoteId = producerIdRangeSize + 5
const localId = 2 * producerIdRangeSize
const lastEpoch = 32_766

const beforeSwitch: Site = { ...unlinkedSite, isLinked: true, hasMirrors: true, mayBeShared: (id) => id < localId }
const afterFailover: Site = { ...beforeSwitch, hasMirrors: false, switchNumber: 1 }
const afterPromotion: Site = { ...afterFailover, wasPromoted: true }

/** The other site's producer has epoch 4, and its last transaction there has committed. */
function copied(owner: Partial<Owner> = {}): Partial<MoveState> {
  const bump = { previousProducerId: remoteId, lastProducerEpoch: 3 }
  const remote = { ...at(remoteId, 4), ...bump, replacedProducerId: -1, timeoutMs: 7_000, isCommitted: true, lastUpdateTimestamp: 0 }
  return { remote: { ...remote, ...owner } }
}

/** The local producer has epoch 2. */
function stored(move: Partial<MoveState> | null, fields: Partial<TransactionMetadata> = {}): TransactionMetadata {
  return { ...newMetadata(localId, 9_000, 0), producerEpoch: 2, ...(move && { move: { ...noMove, ...move } }), ...fields }
}

const claim = { switchNumber: 1 }
const interrupted = { isInterrupted: true }
const sharedId = copied({ ...at(localId, 2), previousProducerId: -1 })
const rotated = { previousProducerId: 7, nextProducerId: 8 }

// prettier-ignore
const standings: Record<string, [Site, TransactionMetadata | undefined, Producer, Standing]> = {
  'any producer of a cluster without a link': [unlinkedSite, stored(null), at(7, 0), 'local'],
  'an unknown producer of a cluster without a link': [unlinkedSite, undefined, at(7, 0), 'local'],
  'an interrupted producer of a source': [unlinkedSite, stored(interrupted), at(localId, 2), 'moved'],
  'an earlier epoch of an interrupted producer': [unlinkedSite, stored(interrupted), at(localId, 1), 'local'],
  'a producer without an id': [afterFailover, undefined, at(-1, 0), 'local'],
  'a producer without an epoch': [afterFailover, undefined, at(7, -1), 'local'],
  'a producer that no link has copied': [afterFailover, undefined, at(0, 0), 'moved'],
  'the copied producer before the switch': [beforeSwitch, stored(copied()), at(remoteId, 4), 'early'],
  'its earlier epoch before the switch': [beforeSwitch, stored(copied()), at(remoteId, 2), 'zombie'],
  'another producer of a local transactional id': [beforeSwitch, stored(null), at(7, 0), 'zombie'],
  'the copied producer after a claim': [afterFailover, stored({ ...copied(), ...claim }), at(remoteId, 4), 'zombie'],
  'the copied producer': [afterFailover, stored(copied()), at(remoteId, 4), 'moved'],
  'the copied producer that has missed its bump': [afterFailover, stored(copied()), at(remoteId, 3), 'moved'],
  'its earlier epoch': [afterFailover, stored(copied()), at(remoteId, 2), 'zombie'],
  'another id of its range': [afterFailover, stored(copied()), at(producerIdRangeSize, 0), 'moved'],
  'an id of an earlier range': [afterFailover, stored(copied()), at(7, 3), 'zombie'],
  'the producer of a transactional id that only this site has': [afterFailover, stored(null), at(localId, 2), 'local'],
  'the producer of a transactional id that both sites have': [afterFailover, stored(copied()), at(localId, 2), 'moved'],
  'an earlier epoch of that producer': [afterFailover, stored(copied()), at(localId, 1), 'local'],
  'the producer that the other site has replaced': [afterFailover, stored(copied({ replacedProducerId: localId })), at(localId, 2), 'zombie'],
  'an interrupted producer that returns': [afterFailover, stored(interrupted), at(localId, 2), 'moved'],
  'a higher epoch of the local id': [afterFailover, stored(null), at(localId, 3), 'moved'],
  'an id and epoch that both sites have': [afterFailover, stored(sharedId), at(localId, 2), 'moved'],
  'a shared id below the local epoch': [afterFailover, stored(copied(at(localId, 1))), at(localId, 1), 'moved'],
  'a shared id below the copied epoch': [afterFailover, stored(copied(at(localId, 5))), at(localId, 2), 'moved'],
  'a producer with its next id': [afterFailover, stored(null, rotated), at(8, 0), 'local'],
  'a producer with its exhausted id': [afterFailover, stored(claim, rotated), at(7, lastEpoch), 'local'],
  'an earlier epoch of the exhausted id': [afterFailover, stored(claim, rotated), at(7, 5), 'zombie'],
  'another exhausted id': [afterFailover, stored(claim, rotated), at(6, lastEpoch), 'zombie'],
}

for (const [name, [site, current, producer, expected]] of Object.entries(standings))
  test(`${name} is ${expected}`, () => assert.equal(standingOf({ site, current }, add(producer)), expected))

function coordinatorWith(site: Site, current: TransactionMetadata | undefined): Coordinator {
  const coordinator = new Coordinator({}, current === undefined ? [] : [transactionRecord('id', current, 2)])
  coordinator.site = site
  coordinator.nextProducerId = localId + 1
  coordinator.failOver()
  return coordinator
}

const adopted = `NONE ${localId + 1}:0`
const mustAbort = 'UNKNOWN_PRODUCER_ID'
const ongoing: Partial<TransactionMetadata> = { state: 'Ongoing', topics: [{ topic: 't', partitions: [0] }] }

test('a promotion confirms only the commit that the source has completed', () => {
  const respond = (command: ProducerCommand, move = copied(), site = afterPromotion): string =>
    coordinatorWith(site, stored(move)).call(command)
  assert.equal(respond(end(at(remoteId, 3), true)), adopted)
  assert.equal(respond(end(at(remoteId, 3), false)), 'INVALID_TXN_STATE')
  assert.equal(respond(end(at(remoteId, 4), true)), mustAbort)
  assert.equal(respond(end(at(remoteId, 4), true, 3)), 'NONE')
  assert.equal(respond(end(at(remoteId, 5), true, 3)), mustAbort)
  assert.equal(respond(end(at(remoteId + 1, 4), true, 3)), mustAbort)
  assert.equal(respond(end(at(remoteId, 4), true, 3), copied(), afterFailover), mustAbort)
  assert.equal(respond(end(at(remoteId, 4), true, 3), {}), mustAbort)
  assert.equal(respond(end(at(localId, 2), true, 3), { ...sharedId, ...claim, ...interrupted }), mustAbort)
  assert.equal(coordinatorWith(afterPromotion, undefined).call(end(at(remoteId, 4), true, 3)), mustAbort)
})

test("a write in the committed epoch ends the copy's result, and a late one does not", () => {
  const commitAfter = (write: ProducerCommand): string => {
    const coordinator = coordinatorWith(afterPromotion, stored(copied(), ongoing))
    for (const command of [write, write]) assert.equal(coordinator.call(command), mustAbort)
    assert.ok(coordinator.log.length <= 2, 'a repeated write needs no record')
    return coordinator.call(end(at(remoteId, 4), true, 3))
  }
  assert.equal(commitAfter(add(at(remoteId, 4), [0], 2)), mustAbort)
  assert.equal(commitAfter(addOffsets(at(remoteId, 4))), mustAbort)
  assert.equal(commitAfter(add(at(remoteId, 3))), 'NONE')
  assert.equal(commitAfter({ ...add(at(remoteId, 4)), verifyOnly: true }), 'NONE')
  assert.equal(coordinatorWith(afterPromotion, undefined).call(add(at(remoteId, 4), [0], 1)), 'NONE')
  assert.equal(coordinatorWith(afterPromotion, stored(null)).call(add(at(remoteId, 4))), mustAbort)
})

test('a moved producer waits for the markers of the local one', () => {
  for (const command of [init(at(remoteId, 4)), add(at(remoteId, 4))])
    assert.equal(coordinatorWith(afterPromotion, stored(copied(), { ...ongoing, state: 'PrepareAbort' })).call(command), 'pending')
  const coordinator = coordinatorWith(afterFailover, stored(copied(), ongoing))
  const replies = coordinator.submit(init(at(remoteId, 4)))
  assert.equal(coordinator.writeMarkers()[0]?.committed, false)
  assert.equal(summary(replies[0]), adopted)
})

test('a moved producer with the same epoch and another id fences the local one', () => {
  const coordinator = coordinatorWith(afterFailover, stored(copied(at(remoteId, 2)), ongoing))
  coordinator.submit(init(at(remoteId, 2)))
  assert.equal(coordinator.trace().at(-1), `PrepareAbort ${localId}:3`)
})

test('a producer that may have returned aborts the transaction that is open here, and keeps its epoch', () => {
  const coordinator = coordinatorWith(afterFailover, stored(copied(), ongoing))
  const producer = at(localId, 2)
  assert.equal(coordinator.call(end(producer, true, 1)), mustAbort)
  const replies = coordinator.submit(end(producer, false, 1))
  assert.equal(coordinator.writeMarkers()[0]?.committed, false)
  assert.equal(summary(replies[0]), 'NONE')
  assert.equal(coordinator.call(add(producer, [1], 1)), 'NONE')
  assert.equal(coordinator.call(end(producer, true, 1)), 'NONE')
  assert.deepEqual(new Set(coordinator.log.map((it) => it.metadata?.producerEpoch)), new Set([2]))
})

test('a producer retries before the switch, during a redirect, and while the broker has no producer id', () => {
  const command = init(at(remoteId, 4))
  assert.equal(coordinatorWith(beforeSwitch, stored(copied())).call(command), 'COORDINATOR_NOT_AVAILABLE')
  const redirecting = Object.assign(coordinatorWith(afterFailover, undefined), { isRedirecting: true })
  assert.equal(redirecting.call(command), 'COORDINATOR_NOT_AVAILABLE')
  for (const current of [undefined, stored(null, { ...ongoing, producerEpoch: lastEpoch })]) {
    const withoutIds = Object.assign(coordinatorWith(afterFailover, current), { nextProducerId: null })
    assert.equal(withoutIds.call(command), 'COORDINATOR_LOAD_IN_PROGRESS')
  }
})

test('only the same request repeats an adoption', () => {
  const coordinator = coordinatorWith(afterFailover, undefined)
  for (let attempt = 0; attempt < 2; attempt += 1) assert.equal(coordinator.call(end(at(7, 4), false)), adopted)
  for (const other of [end(at(7, 4), true), end(at(7, 3), false), init(at(7, 4)), add(at(7, 4))])
    assert.equal(coordinator.call(other), 'PRODUCER_FENCED')
  const initialized = coordinatorWith(afterFailover, undefined)
  for (let attempt = 0; attempt < 2; attempt += 1) assert.equal(initialized.call(init(at(7, 4))), adopted)
  const bumped = stored(claim, { lastProducerEpoch: 1 })
  assert.equal(standingOf({ site: afterFailover, current: bumped }, init(at(localId, 1))), 'local')
})

test('an older client keeps its id only if the id is free and has an epoch left', () => {
  const idAfter = (producer: Producer, isProducerIdFree: boolean): number | undefined => {
    const coordinator = coordinatorWith(afterFailover, undefined)
    const checked = { ...end(producer, false, 1), isProducerIdFree }
    assert.equal(coordinator.call(checked), 'NONE')
    assert.equal(stateOf(coordinator)?.lastProducerEpoch ?? -1, -1)
    return stateOf(coordinator)?.producerId
  }
  assert.deepEqual([idAfter(at(7, 4), true), idAfter(at(7, 4), false), idAfter(at(7, lastEpoch), true)], [7, undefined, undefined])
  assert.equal(coordinatorWith(unlinkedSite, stored(interrupted)).call(end(at(localId, 2), false, 1)), 'NONE')
})

test('an adopted producer has its own timeout if that is known, and the first shared id stays retired', () => {
  const adopt = (current: TransactionMetadata | undefined, command = end(at(remoteId, 4), false)): unknown => {
    const coordinator = coordinatorWith(afterFailover, current)
    coordinator.call(command)
    return [stateOf(coordinator)?.timeoutMs, stateOf(coordinator)?.move?.retiredProducerId]
  }
  assert.deepEqual(adopt(undefined), [60_000, -1])
  assert.deepEqual(adopt(stored(null, { producerId: 7 })), [9_000, 7])
  assert.deepEqual(adopt(stored({ ...copied(), retiredProducerId: 6 }, { producerId: 7 })), [7_000, 6])
  assert.deepEqual(adopt(stored(copied({ timeoutMs: 1_000_000 }))), [900_000, -1])
  assert.deepEqual(adopt(stored(copied()), init(at(remoteId, 4))), [60_000, -1])
})

test('a new producer claims the transactional id, and an epoch bump does not', () => {
  const moveAfter = (site: Site, current: TransactionMetadata, producer = noProducer): MoveState | undefined => {
    const coordinator = coordinatorWith(site, current)
    coordinator.call(init(producer))
    return stateOf(coordinator)?.move
  }
  assert.equal(moveAfter(beforeSwitch, stored(null)), undefined)
  assert.deepEqual(moveAfter(beforeSwitch, stored({ ...copied(), ...interrupted })), { ...noMove, ...copied() })
  assert.deepEqual(moveAfter(afterFailover, stored(copied())), { ...noMove, ...claim, replacedProducerId: remoteId })
  assert.deepEqual(moveAfter(afterFailover, stored(null)), { ...noMove, ...claim })
  assert.deepEqual(moveAfter(afterFailover, stored({}), at(localId, 2)), noMove)
  assert.deepEqual(moveAfter(afterFailover, stored(null, { producerId: 7 })), { ...noMove, ...claim, retiredProducerId: 7 })
})

test('no stored state and no request fails an assertion, however inconsistent', () => {
  const random = new Prng(1)
  const id = (): number => random.pick([-1, 7, remoteId, localId])
  const epoch = (): number => random.pick([-1, 0, 1, lastEpoch, lastEpoch + 1])
  const states = stateNames.filter((it) => it !== 'Dead' && it !== 'PrepareEpochFence')
  for (let round = 0; round < 2_000; round += 1) {
    const remote = copied({ ...at(id(), epoch()), previousProducerId: id(), lastProducerEpoch: epoch(), replacedProducerId: id() })
    const move = { ...remote, switchNumber: random.between(-1, 2), isInterrupted: random.chance(0.5) }
    const current = stored(move, { ...ongoing, state: random.pick(states), previousProducerId: id(), lastProducerEpoch: epoch() })
    const coordinator = coordinatorWith(random.pick([unlinkedSite, beforeSwitch, afterFailover, afterPromotion]), current)
    const [producer, version] = [at(id(), epoch()), random.between(0, 5)]
    const command = random.pick([init(producer), add(producer, [1], version), end(producer, true, version), end(producer, false, version)])
    assert.doesNotThrow(() => coordinator.submit(command))
  }
})

test('the assertion notices a commit and an added partition', () => {
  const current = stored(null, ongoing)
  const holds = (metadata: TransactionMetadata): boolean => addsAndCommitsNothing(current, { metadata, reply: null })
  assert.equal(holds({ ...current, state: 'PrepareAbort' }), true)
  assert.equal(holds({ ...current, state: 'PrepareCommit' }), false)
  assert.equal(holds({ ...current, topics: [{ topic: 't', partitions: [0, 1] }] }), false)
  assert.equal(addsAndCommitsNothing(undefined, { metadata: current, reply: null }), false)
})
