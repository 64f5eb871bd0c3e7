/** Decides initializations in one order, delivers them late and repeatedly, and checks whose state and progress the coordinator keeps. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { key, Shard, topicId } from './fixture.test.ts'
import { assertMovesForward, classifyInitialization, type InitializationFacts } from './initialization.ts'
import type { StateInitialization } from './share-state.ts'
import { noStateVersion, type StateVersion } from './state-version.ts'

const { NONE, FENCED_LEADER_EPOCH, FENCED_STATE_EPOCH, INVALID_REQUEST, UNKNOWN_TOPIC_OR_PARTITION } = ErrorCode
const firstVersion: StateVersion = { offsetsTopicId: topicId, offsetsPartition: 0, coordinatorEpoch: 1, offset: 10, resets: 0 }
const otherTopicId = 'AAAAAAAAAAAAAAAAAAAAZQ'

/** `recreated`: each request comes from another `__consumer_offsets`. */
type GroupCoordinator = 'odradek' | 'kafka' | 'recreated'

interface Decided {
  readonly state: StateInitialization
  /** Its place in the true order. A leader's reset follows the request whose state it has read, and precedes the next one. */
  readonly rank: number
}

class World {
  readonly situations: string[] = []
  private readonly prng: Prng
  private readonly coordinator: GroupCoordinator
  private readonly shard = new Shard()
  private readonly sent: Decided[] = []
  private groupRequests = 0
  private stateEpoch = 5
  private version = firstVersion
  private leaderEpoch = 0
  /** The truth: the request whose state is in force, and the start offset that the group has reached since. */
  private inForce: Decided | null = null
  private startOffset = -1

  constructor(prng: Prng) {
    this.prng = prng
    this.coordinator = prng.pick(['odradek', 'odradek', 'kafka', 'recreated'] as const)
    this.decideForGroup()
  }

  step(): void {
    const dice = this.prng.below(10)
    if (dice < 2) return this.decideForGroup()
    if (dice < 7 || this.inForce === null) return this.deliver(this.prng.pick(this.sent.slice(-4)))
    if (dice === 7) return this.decideForLeader(this.inForce)
    if (dice === 8) this.shard.read(++this.leaderEpoch)
    this.shard.write({ startOffset: ++this.startOffset })
    this.shard.reload()
  }

  private decideForGroup(): void {
    const { prng } = this
    const rank = ++this.groupRequests * 100
    if (this.coordinator !== 'odradek') {
      // Without ordered versions, the promise covers growing state epochs without a start offset.
      const version = this.coordinator === 'kafka' ? undefined : { ...firstVersion, offsetsTopicId: prng.uuid() }
      this.sent.push({ rank, state: { stateEpoch: ++this.stateEpoch, startOffset: -1, version } })
      return
    }
    // The group may have been created again, and a new coordinator's log may have been rolled back.
    const { coordinatorEpoch, offset } = this.version
    const position = prng.chance(0.3) ? { coordinatorEpoch: coordinatorEpoch + 1, offset: prng.below(20) } : { offset: offset + 1 }
    this.version = { ...this.version, ...position }
    this.sent.push({ rank, state: { stateEpoch: prng.between(1, 3), startOffset: prng.pick([-1, rank]), version: this.version } })
  }

  private decideForLeader(inForce: Decided): void {
    const rank = inForce.rank + 1
    if (this.coordinator === 'recreated' || this.sent.some((it) => it.rank === rank)) return
    const { stateEpoch, version: read = noStateVersion } = this.shard.read(this.leaderEpoch)
    const logEpochs = [{ epoch: this.leaderEpoch, startOffset: 0 }]
    this.sent.push({ rank, state: { stateEpoch, startOffset: rank, logEpochs, version: { ...read, resets: read.resets + 1 } } })
  }

  private deliver(request: Decided): void {
    const { state, rank } = request
    const senderEpoch = state.logEpochs?.at(-1)?.epoch
    this.noteSituation(state, senderEpoch)
    const { errorCode } = this.shard.submit({ api: 'initialize', key, state })
    const isDeposed = (senderEpoch ?? Infinity) < this.leaderEpoch
    if (!isDeposed && rank >= (this.inForce?.rank ?? 0)) assert.equal(errorCode, NONE, 'the latest request succeeds')
    // Without a version, a request cannot be distinguished from its duplicate after a leader's reset. It succeeds, and changes nothing.
    else if (this.coordinator !== 'kafka') assert.notEqual(errorCode, NONE, 'a late request is refused')
    if (!isDeposed && rank > (this.inForce?.rank ?? 0)) {
      this.inForce = request
      this.startOffset = state.startOffset
    }
    assert.equal(this.shard.read().startOffset, this.startOffset)
  }

  private noteSituation({ version, stateEpoch, startOffset }: StateInitialization, leaderEpoch = -1): void {
    const read = this.shard.read()
    const stored = { version: read.version ?? noStateVersion, stateEpoch: read.stateEpoch, leaderEpoch: this.leaderEpoch }
    const request = { version, stateEpoch, startOffset, leaderEpoch }
    this.situations.push(classifyInitialization({ ...valid, stored: this.inForce && stored, request }))
  }
}

const valid: Omit<InitializationFacts, 'stored' | 'request'> = { partitionExists: true, hasValidOffsets: true, groupIdFits: true }

test('the latest initialization applies once, and no late or repeated one erases progress', () => {
  const situations = new Set<string>()
  for (let seed = 1; seed <= 150; seed++) {
    const world = new World(new Prng(seed))
    assert.doesNotThrow(() => {
      for (let step = 0; step < 30; step++) world.step()
    }, `seed ${seed}`)
    for (const it of world.situations) situations.add(it)
  }
  const expected = ['first', 'duplicate', 'newer-version', 'unordered', 'older-version', 'older-leader', 'older-state-epoch']
  assert.deepEqual(situations, new Set(expected))
})

test('inconsistent requests fail no assertion, and a refused one stores nothing', () => {
  const errorCodes = new Set<number>()
  for (let seed = 1; seed <= 100; seed++) {
    const prng = new Prng(seed)
    const shard = new Shard()
    const int32 = () => prng.pick([-(2 ** 31), -2, -1, 0, 1, 2, 2 ** 31 - 1])
    const int64 = () => prng.pick([-(2 ** 63), -2, -1, -1, 0, 5, 5, 2 ** 53, 2 ** 62])
    for (let step = 0; step < 20; step++) {
      const offsetsTopicId = prng.pick([topicId, topicId, otherTopicId, noStateVersion.offsetsTopicId])
      const version = { offsetsTopicId, offsetsPartition: prng.pick([-1, 0]), coordinatorEpoch: int32(), offset: int64(), resets: int32() }
      const state = {
        stateEpoch: int32(),
        startOffset: int64(),
        version: prng.chance(0.3) ? undefined : prng.pick([version, version, noStateVersion]),
        logEpochs: prng.chance(0.5) ? undefined : prng.pick([[], [{ epoch: int32(), startOffset: int64() }]]),
        finished: prng.pick([[], [], [{ firstOffset: int64(), lastOffset: int64(), isAccepted: true }]]),
      }
      const { length } = shard.log
      const { errorCode } = shard.submit({ api: 'initialize', key: { ...key, partition: prng.pick([0, 0, 0, 2]) }, state })
      if (errorCode !== NONE) assert.equal(shard.log.length, length, `seed ${seed}`)
      errorCodes.add(errorCode)
    }
  }
  assert.deepEqual(errorCodes, new Set([NONE, FENCED_LEADER_EPOCH, FENCED_STATE_EPOCH, INVALID_REQUEST, UNKNOWN_TOPIC_OR_PARTITION]))
})

test('a request that cannot be stored is refused, with or without a state', () => {
  const request = { version: undefined, stateEpoch: 2, leaderEpoch: -1, startOffset: 0 }
  for (const stored of [null, { version: noStateVersion, stateEpoch: 1, leaderEpoch: 0 }]) {
    const situations = [{ partitionExists: false }, { hasValidOffsets: false }, { groupIdFits: false }].map((it) =>
      classifyInitialization({ ...valid, ...it, stored, request }),
    )
    assert.deepEqual(situations, ['unknown-partition', 'invalid-offsets', 'long-group-id'])
  }
})

test("Kafka's offset reset within a state epoch applies, and so does its duplicate", () => {
  const shard = new Shard()
  shard.initialize(1, 5)
  shard.write({ startOffset: 9 })
  shard.initialize(1, 5)
  assert.equal(shard.read().startOffset, 5)
})

test("a leader's late reset of a state without a version does not reach a later state epoch", () => {
  const shard = new Shard()
  shard.initialize(2, 5)
  const state = { stateEpoch: 1, startOffset: 0, version: { ...noStateVersion, resets: 1 } }
  assert.equal(shard.submit({ api: 'initialize', key, state }).errorCode, FENCED_STATE_EPOCH)
})

test('the assertion notices a lower epoch or version', () => {
  const stored = { version: firstVersion, stateEpoch: 3, leaderEpoch: 3 }
  assert.throws(() => assertMovesForward(stored, { ...stored, stateEpoch: 2 }), /state epoch/)
  assert.throws(() => assertMovesForward(stored, { ...stored, leaderEpoch: 2 }), /leader epoch/)
  assert.throws(() => assertMovesForward(stored, { ...stored, version: { ...firstVersion, offset: 9 } }), /state version/)
})
