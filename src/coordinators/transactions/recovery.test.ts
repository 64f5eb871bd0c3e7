import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recoveryGaps } from '../../metadata/quorum-recovery.ts'
import { unlinkedSite } from '../../metadata/site.ts'
import { add, Coordinator, end, init, type Producer, timeoutMs } from './fixture.test.ts'
import { newMetadata, producerEpochMax, type TransactionMetadata } from './metadata.ts'
import { transactionRecord } from './records.ts'
import { mayEnd, mayUse } from './recovery.ts'

const producer = (producerEpoch: number, producerId = 1): Producer => ({ producerId, producerEpoch })

/** The log of three transactions under protocol 1 or 2, an epoch bump and a restart. */
function history(protocol: 1 | 2): { readonly coordinator: Coordinator; readonly producers: readonly Producer[] } {
  const coordinator = new Coordinator({ transactionVersion: protocol })
  const current = (): Producer => coordinator.log.at(-1)?.metadata ?? assert.fail('no record')
  coordinator.call(init())
  for (const committed of [true, false, true]) {
    coordinator.call(add(current(), [0], protocol === 1 ? 3 : 5))
    coordinator.call(end(current(), committed, protocol === 1 ? 4 : 5))
    coordinator.writeMarkers()
    if (!committed) coordinator.call(init(current()))
  }
  coordinator.call(init())
  return { coordinator, producers: coordinator.log.flatMap((it) => it.metadata ?? []) }
}

/** Returns the results of the markers that the recovery has sent. */
function recover(coordinator: Coordinator): readonly string[] {
  coordinator.advance(0)
  const markers = [...coordinator.writeMarkers(), ...coordinator.writeMarkers()]
  return markers.map((it) => (it.committed ? 'commit' : `abort in epoch ${it.producerEpoch}`))
}

function assertFenced(coordinator: Coordinator, zombie: Producer): void {
  const commands = [
    add(zombie, [0], 3),
    add(zombie),
    ...[4, 5].flatMap((it) => [end(zombie, true, it), end(zombie, false, it)]),
    init(zombie),
  ]
  for (const command of commands)
    assert.match(coordinator.call(command), /^(PRODUCER_FENCED|INVALID_PRODUCER_ID_MAPPING)$/, JSON.stringify(command))
}

function withStored(changes: Partial<TransactionMetadata>, count = 1): Coordinator {
  const metadata = { ...newMetadata(1, timeoutMs, 1_700_000_000_000), ...changes }
  const log = Array.from({ length: count }, (_, at) => transactionRecord(at === 0 ? 'id' : `id ${at}`, metadata, 2))
  const coordinator = new Coordinator({ recordBatchBytesMax: 1_000 }, log)
  coordinator.nextProducerId = 10
  return coordinator
}

const ongoing: Partial<TransactionMetadata> = {
  state: 'Ongoing',
  topics: [{ topic: 't', partitions: [0] }],
  startTimestamp: 1_700_000_000_000,
}

for (const protocol of [1, 2] as const)
  test(`wherever the log ends, all earlier producers are fenced and a new one starts (protocol ${protocol})`, () => {
    for (let logEnd = 0; logEnd <= history(protocol).coordinator.log.length; logEnd += 1) {
      const { coordinator, producers } = history(protocol)
      const state = coordinator.log[logEnd - 1]?.metadata?.state ?? 'forgotten'
      coordinator.loseRecords(logEnd)
      const abort = `abort in epoch ${producerEpochMax}`
      const expected = { PrepareCommit: ['commit', abort], PrepareAbort: [abort], Ongoing: [abort] }
      assert.deepEqual(recover(coordinator), new Map(Object.entries(expected)).get(state) ?? [], state)
      for (const zombie of producers) assertFenced(coordinator, zombie)
      assert.equal(coordinator.call(init()), 'NONE 2:0')
      for (const zombie of producers) assertFenced(coordinator, zombie)
      coordinator.failOver()
      coordinator.advance(0)
      assert.equal(coordinator.call(add(producer(0, 2))), 'NONE', 'the new producer is not in doubt')
    }
  })

test('an ordinary failover fences nobody, and a producer continues after its id has expired', () => {
  const coordinator = withStored(ongoing)
  coordinator.failOver()
  coordinator.advance(0)
  assert.deepEqual([coordinator.call(end(producer(0), true)), coordinator.recovered], ['NONE 1:1', []])
  coordinator.failOver(0)
  assert.equal(coordinator.call(init(producer(1))), 'NONE 10:0')
})

test('a zombie stays fenced if a loss takes every record since a recovery of the metadata', () => {
  const coordinator = withStored({})
  coordinator.leaderEpoch += recoveryGaps.epochs
  coordinator.loseRecords()
  coordinator.advance(0)
  assert.match(coordinator.call(init()), /^NONE/)
  coordinator.loseRecords(1)
  coordinator.advance(0)
  assertFenced(coordinator, producer(0))
})

test('a forgotten id is fenced until it would have expired, and a failover does not extend that time', () => {
  const coordinator = withStored({})
  const lostAt = coordinator.wallTime
  coordinator.loseRecords(0)
  coordinator.call({ ...init(), transactionalId: 'other' })
  coordinator.advance(1_000)
  coordinator.failOver()
  coordinator.submit({ api: 'expire', idleSince: lostAt - 1 })
  assertFenced(coordinator, producer(0))
  coordinator.submit({ api: 'expire', idleSince: lostAt })
  assert.equal(coordinator.call(init(producer(0))), 'NONE 11:0')
})

test('records from before a loss do not shorten the time for which a forgotten id is fenced', () => {
  const coordinator = withStored({})
  coordinator.advance(1_000)
  coordinator.loseRecords()
  coordinator.submit({ api: 'expire', idleSince: coordinator.wallTime - 1 })
  assert.equal(coordinator.call({ ...init(producer(0, 5)), transactionalId: 'forgotten' }), 'PRODUCER_FENCED')
})

test('no request, link or timeout writes a record before the fence', () => {
  const coordinator = withStored(ongoing, 30)
  coordinator.wallTime += 2 * timeoutMs
  coordinator.loseRecords()
  const interrupt = { api: 'interrupt', transactionalId: 'id', startTimestamp: 1_700_000_000_000 } as const
  for (const command of [init(), add(producer(0), [1]), { ...add(producer(0)), verifyOnly: true }, end(producer(0), true), interrupt])
    assert.equal(coordinator.call(command), 'COORDINATOR_LOAD_IN_PROGRESS')
  coordinator.advance(0)
  assert.deepEqual(coordinator.trace().slice(30), Array(30).fill(`PrepareAbort 1:${producerEpochMax}`))
})

test('the next coordinator continues a recovery, also if the fence is lost', () => {
  const coordinator = withStored({ ...ongoing, state: 'PrepareCommit' })
  coordinator.loseRecords()
  coordinator.advance(0)
  coordinator.failOver()
  assert.deepEqual(
    coordinator.writeMarkers().map((it) => [it.committed, it.lowestNumber]),
    [[true, 1]],
  )
  coordinator.failOver(1)
  assert.deepEqual(recover(coordinator), ['commit', `abort in epoch ${producerEpochMax}`])
  assertFenced(coordinator, producer(0))
})

test('a refused marker fences the id without an unclean election', () => {
  const coordinator = withStored({ ...ongoing, state: 'PrepareCommit' })
  coordinator.commit()
  for (const transaction of coordinator.takePrepared()) coordinator.submit({ api: 'markersWritten', transaction, wasRefused: true })
  assert.deepEqual(recover(coordinator), [`abort in epoch ${producerEpochMax}`])
  assertFenced(coordinator, producer(0))
  assert.equal(coordinator.call(init()), 'NONE 10:0')
})

test('a producer in the last epoch, or with the next producer id, stays fenced', () => {
  const rotating = { state: 'PrepareCommit', producerEpoch: producerEpochMax, nextProducerId: 2, clientTransactionVersion: 2 } as const
  const coordinator = withStored({ ...ongoing, ...rotating, lastProducerEpoch: producerEpochMax - 1 })
  coordinator.loseRecords()
  recover(coordinator)
  for (const zombie of [producer(producerEpochMax - 1), producer(0, 2)]) assertFenced(coordinator, zombie)
})

test("a linked site fences the producers that it may have adopted, and adopts one whose id it doesn't know", () => {
  const coordinator = withStored({})
  coordinator.site = { ...unlinkedSite, isLinked: true, switchNumber: 1, mayBeShared: (producerId) => producerId === 7 }
  coordinator.loseRecords()
  recover(coordinator)
  assertFenced(coordinator, producer(3, 7))
  assert.equal(coordinator.call({ ...init(producer(3, 8)), transactionalId: 'other' }), 'PRODUCER_FENCED')
  assert.equal(coordinator.call({ ...init(producer(3, 7)), transactionalId: 'other' }), 'NONE 10:0')
})

test('a producer id is in use until its fence is complete, or the id has another one', () => {
  const coordinator = withStored(ongoing)
  const isUsed = (): boolean => {
    const [reply] = coordinator.submit({ api: 'listOwners', openOnly: false, topics: null, changedWithinMs: -1, usedProducerId: -1 })
    return reply?.api === 'listOwners' && reply.response.owners.some((it) => mayUse(it, 1))
  }
  coordinator.loseRecords()
  const steps = [() => {}, () => coordinator.advance(0), () => coordinator.writeMarkers(), () => coordinator.call(init())]
  const used = steps.map((step) => {
    step()
    return isUsed()
  })
  assert.deepEqual(used, [true, true, false, false])
})

test('a transaction can end only in its partitions, or in all those of its topics if the listing lacks them', () => {
  const command = { api: 'listOwners', openOnly: true, topics: null, changedWithinMs: -1, usedProducerId: -1 } as const
  const [reply] = withStored(ongoing).submit(command)
  const owner = (reply?.api === 'listOwners' ? reply.response.owners[0] : undefined) ?? assert.fail('no owner')
  const partitions = [
    { topic: 't', partition: 0 },
    { topic: 't', partition: 1 },
    { topic: 'other', partition: 0 },
  ]
  const endsIn = (listed: typeof owner): readonly boolean[] => partitions.map((it) => mayEnd(listed, it))
  assert.deepEqual(endsIn(owner), [true, false, false])
  assert.deepEqual(endsIn({ ...owner, partitionsByTopic: [] }), [true, true, false])
})
