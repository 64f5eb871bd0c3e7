import type { Offset } from '../../base/units.ts'
import type { TrueOutcome, ModelCluster, ClientRoutine, ModelTransaction } from './model-cluster.ts'
import type { Key, OperationId, Process } from './operation.ts'

type Polled = { key: Key; value: number; offset: Offset }[]

/** A consumer's position in each assigned partition. */
export class Positions {
  private readonly world: ModelCluster
  private readonly readsCommitted: boolean
  readonly next = new Map<Key, Offset>()

  constructor(world: ModelCluster, readsCommitted: boolean) {
    this.world = world
    this.readsCommitted = readsCommitted
  }

  assign(keys: readonly Key[], start: (key: Key) => Offset = () => 0): void {
    for (const key of [...this.next.keys()]) if (!keys.includes(key)) this.next.delete(key)
    for (const key of keys) if (!this.next.has(key)) this.next.set(key, start(key))
  }

  poll(countMax: number): Polled {
    const polled: Polled = []
    for (const [key, from] of this.next) {
      if (this.world.prng.chance(0.2)) continue
      const { records, next } = this.world.log(key).fetch(from, this.readsCommitted, this.world.prng.between(1, countMax))
      polled.push(...records.map((record) => ({ key, ...record })))
      this.next.set(key, next)
    }
    return polled
  }
}

/** Sends records outside transactions, and may resend those that were not acknowledged. */
export function* producer(world: ModelCluster, name: Process, isIdempotent: boolean): ClientRoutine {
  const again: { key: Key; value: number }[] = []
  while (!world.faultsEnded) {
    const sends = again.length > 0 && world.prng.chance(0.5) ? again.splice(0, 2) : world.freshSends(3, [...world.keys, 'in'])
    const id = world.invoke(name, { f: 'send', sends })
    yield
    const trueOutcome = world.trueOutcome()
    const offsets: Offset[] = []
    for (const { key, value } of sends) {
      if (trueOutcome === 'late') world.later(() => world.log(key).append(value))
      if (trueOutcome !== 'ok' && trueOutcome !== 'silent') continue
      offsets.push(world.log(key).append(value))
      if (!isIdempotent && world.prng.chance(0.1)) world.log(key).append(value)
      yield
    }
    world.end(id, trueOutcome, { offsets: trueOutcome === 'ok' || world.prng.chance(0.5) ? world.reportedOffsets(offsets) : [] })
    if (trueOutcome !== 'ok') again.push(...sends.filter(({ key }) => key !== 'in'))
    yield
  }
}

/** Polls and sends in transactions. */
export function* transactional(world: ModelCluster, name: Process): ClientRoutine {
  const positions = new Positions(world, true)
  positions.assign(world.keys)
  const assign = world.invoke(name, { f: 'assign', keys: world.keys })
  world.end(assign, 'ok')
  while (!world.faultsEnded) {
    const before = new Map(positions.next)
    const transaction = world.newTransaction()
    const id = world.invoke(name, { f: 'txn' })
    const offsets: Offset[] = []
    const polls: Polled = []
    for (let steps = world.prng.between(1, 4); steps > 0; steps -= 1) {
      yield
      if (world.prng.chance(0.4)) polls.push(...positions.poll(3))
      else offsets.push(...sendIn(world, id, transaction, world.freshSends(2)))
    }
    const trueOutcome = world.trueOutcome()
    resolveTransaction(world, transaction, trueOutcome)
    yield
    const reportsOffsets = trueOutcome === 'ok' || world.prng.chance(0.5)
    world.end(id, trueOutcome, { polls, offsets: reportsOffsets ? world.reportedOffsets(offsets) : [] })
    if (trueOutcome !== 'ok') for (const [key, offset] of before) positions.next.set(key, offset)
    while (!world.isOver(transaction)) yield
  }
}

function sendIn(
  world: ModelCluster,
  id: OperationId,
  transaction: ModelTransaction,
  sends: readonly { key: Key; value: number }[],
): Offset[] {
  world.sending(id, sends)
  return sends.map(({ key, value }) => {
    transaction.keys.add(key)
    return world.log(key).append(value, transaction)
  })
}

/** The coordinator eventually commits or aborts a transaction whose outcome the client does not know. */
function resolveTransaction(world: ModelCluster, transaction: ModelTransaction, trueOutcome: TrueOutcome): void {
  if (trueOutcome === 'late') world.later(() => world.decide(transaction, true))
  else if (trueOutcome === 'lost') world.later(() => world.decide(transaction, false))
  else world.decide(transaction, trueOutcome === 'ok' || trueOutcome === 'silent')
}

/** A consumer with a manual assignment. It polls, seeks, crashes and lists the latest offsets. */
export function* assigned(world: ModelCluster, name: Process, readsCommitted: boolean, startsAtEnd: boolean): ClientRoutine {
  const end = (key: Key): Offset => (readsCommitted ? world.log(key).stableEnd : world.log(key).end)
  const positions = new Positions(world, readsCommitted)
  const assign = function* (): ClientRoutine {
    const keys = world.keys.filter(() => world.prng.chance(0.8))
    const id = world.invoke(name, { f: 'assign', keys })
    yield
    positions.assign(keys, startsAtEnd ? end : undefined)
    world.end(id, world.prng.chance(0.1) ? 'silent' : 'ok')
  }
  yield* assign()
  while (!world.faultsEnded) {
    const roll = world.prng.fraction()
    if (roll < 0.05) yield* assign()
    else if (roll < 0.1) crash(world, name, () => positions.next.clear())
    else if (roll < 0.15) seek(world, name, positions)
    else if (roll < 0.25) yield* list(world, name, end)
    else yield* poll(world, name, positions)
    yield
  }
}

function crash(world: ModelCluster, name: Process, forget: () => void): void {
  const id = world.invoke(name, { f: 'crash' })
  forget()
  world.end(id, 'lost')
}

function seek(world: ModelCluster, name: Process, positions: Positions): void {
  for (const key of positions.next.keys()) {
    const offset = world.prng.below(world.log(key).end + 1)
    const id = world.invoke(name, { f: 'seek', positions: [{ key, offset }] })
    positions.next.set(key, offset)
    world.end(id, 'ok')
  }
}

function* list(world: ModelCluster, name: Process, end: (key: Key) => Offset): ClientRoutine {
  const id = world.invoke(name, { f: 'list', keys: world.keys })
  yield
  const positions = world.keys.map((key) => ({ key, offset: end(key) }))
  yield
  world.end(id, 'ok', { positions })
}

function* poll(world: ModelCluster, name: Process, positions: Positions): ClientRoutine {
  const id = world.invoke(name, { f: 'poll' })
  yield
  const trueOutcome = world.trueOutcome()
  const polls = trueOutcome === 'ok' ? positions.poll(4) : []
  yield
  world.end(id, trueOutcome, { polls })
}

/** The coordinator's state for one group. */
export class ModelGroup {
  generation = 0
  readonly members: Process[] = []
  readonly owned = new Map<Process, readonly Key[]>()
  readonly committed = new Map<Key, Offset>()

  rebalance(world: ModelCluster): void {
    this.generation += 1
    this.owned.clear()
    const shares = new Map<Process, Key[]>(this.members.map((member) => [member, []]))
    for (const key of world.keys) shares.get(world.prng.pick(this.members))?.push(key)
    for (const [member, keys] of shares) this.owned.set(member, keys)
  }
}

export function* member(world: ModelCluster, group: ModelGroup, name: Process, reportsRebalances: boolean): ClientRoutine {
  const positions = new Positions(world, true)
  let generation = -1
  group.members.push(name)
  group.rebalance(world)
  world.end(world.invoke(name, { f: 'subscribe', keys: world.keys }), 'ok')
  while (!world.faultsEnded) {
    if (world.prng.chance(0.1)) group.rebalance(world)
    if (world.prng.chance(0.05)) crash(world, name, () => (generation = -1))
    if (generation !== group.generation) {
      generation = group.generation
      const owned = group.owned.get(name) ?? []
      if (reportsRebalances) world.end(world.invoke(name, { f: 'rebalance', keys: [...positions.next.keys(), ...owned] }), 'ok')
      positions.next.clear()
      positions.assign(owned, (key) => group.committed.get(key) ?? 0)
    }
    yield* poll(world, name, positions)
    if (world.prng.chance(0.5)) yield* commit(world, group, name, generation, positions)
    if (world.prng.chance(0.3)) yield* fetchCommitted(world, group, name)
    yield
  }
}

function* commit(world: ModelCluster, group: ModelGroup, name: Process, generation: number, consumer: Positions): ClientRoutine {
  const positions = [...consumer.next].map(([key, offset]) => ({ key, offset }))
  const id = world.invoke(name, { f: 'commit', group: 'g', generation, positions })
  yield
  const trueOutcome = world.trueOutcome()
  const isRefused = trueOutcome === 'fail' || generation !== group.generation
  if (!isRefused && (trueOutcome === 'ok' || trueOutcome === 'silent'))
    for (const { key, offset } of positions) group.committed.set(key, offset)
  yield
  world.end(id, isRefused ? 'fail' : trueOutcome)
}

function* fetchCommitted(world: ModelCluster, group: ModelGroup, name: Process): ClientRoutine {
  const id = world.invoke(name, { f: 'committed', group: 'g', keys: world.keys })
  yield
  const positions = world.keys.map((key) => ({ key, offset: group.committed.get(key) ?? -1 }))
  yield
  world.end(id, 'ok', { positions })
}

/** Copies `in` to `out` exactly once. After an abort, it resumes from the last committed position. */
export function* copier(world: ModelCluster, name: Process): ClientRoutine {
  const group = { next: 0 }
  while (!world.faultsEnded || group.next < world.log('in').stableEnd) {
    const { records, next } = world.log('in').fetch(group.next, true, world.prng.between(1, 3))
    if (records.length === 0) {
      group.next = next
      yield
      continue
    }
    const id = world.invoke(name, { f: 'txn', group: 'copy' })
    const transaction = world.newTransaction()
    const offsets: Offset[] = []
    for (const { value } of records) {
      yield
      offsets.push(...sendIn(world, id, transaction, [{ key: 'out', value }]))
    }
    const trueOutcome = world.trueOutcome()
    resolveTransaction(world, transaction, trueOutcome)
    yield
    const polls = records.map((record) => ({ key: 'in', ...record }))
    world.end(id, trueOutcome, { polls, offsets: world.reportedOffsets(offsets), positions: [{ key: 'in', offset: next }] })
    if (trueOutcome !== 'ok') crash(world, name, () => undefined)
    while (!world.isOver(transaction)) yield
    if (transaction.isCommitted === true) group.next = next
  }
}

export function* auditor(world: ModelCluster, name: Process): ClientRoutine {
  const total = 1_000
  while (!world.faultsEnded) {
    const id = world.invoke(name, { f: 'audit', total })
    yield
    const share = world.prng.below(total)
    const balances = [
      { key: 'a', amount: share },
      { key: 'b', amount: total - share },
    ]
    world.end(id, 'ok', { balances })
    yield
  }
}

/** The final read of all records, a few at a time. */
export function* drain(world: ModelCluster, name: Process, keys: readonly Key[]): ClientRoutine {
  const id = world.invoke(name, { f: 'drain', keys })
  const ends = new Map(keys.map((key) => [key, world.log(key).stableEnd]))
  const next = new Map(keys.map((key) => [key, 0]))
  for (const key of keys) {
    while ((next.get(key) ?? 0) < (ends.get(key) ?? 0)) {
      const polled = world.invoke(name, { f: 'poll' })
      yield
      const batch = world.log(key).fetch(next.get(key) ?? 0, true, world.prng.between(1, 8))
      next.set(key, batch.next)
      world.end(polled, 'ok', { polls: batch.records.map((record) => ({ key, ...record })) })
    }
  }
  world.end(id, 'ok', { positions: [...ends].map(([key, offset]) => ({ key, offset })) })
}
