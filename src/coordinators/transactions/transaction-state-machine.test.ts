import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { ListTransactionsCommand, TransactionCommand } from './commands.ts'
import type { TransactionSettings } from './deps.ts'
import { add, addOffsets, Coordinator, end, init, type Producer, summary, timeoutMs } from './fixture.test.ts'
import { type TransactionMetadata, type TransactionState, transition } from './metadata.ts'
import { transactionRecord } from './records.ts'
import { abortRetryMs, addOffsetsWaitMaxMs, markerWaitMaxMs } from './transaction-state-machine.ts'

const at = (producerEpoch: number, producerId = 100): Producer => ({ producerId, producerEpoch })

/** A coordinator that has loaded producer 100 with epoch 5. */
function loaded(state: TransactionState, changes: Partial<TransactionMetadata> = {}, settings: Partial<TransactionSettings> = {}) {
  const metadata: TransactionMetadata = {
    state,
    ...at(5),
    previousProducerId: 100,
    nextProducerId: -1,
    lastProducerEpoch: -1,
    timeoutMs,
    topics: state === 'Ongoing' || state.startsWith('Prepare') ? [{ topic: 't', partitions: [0] }] : [],
    startTimestamp: 1_700_000_000_000,
    lastUpdateTimestamp: 1_700_000_000_000,
    clientTransactionVersion: 0,
    ...changes,
  }
  return new Coordinator(settings, [transactionRecord('id', metadata, 2)])
}

describe('InitProducerId', () => {
  test('rejects invalid requests without writing', () => {
    const coordinator = new Coordinator()
    const cases: readonly (readonly [TransactionCommand, string])[] = [
      [{ ...init(), transactionalId: '' }, 'INVALID_REQUEST'],
      [init(at(-1)), 'INVALID_REQUEST'],
      [init(at(0, -1)), 'INVALID_REQUEST'],
      [{ ...init(), transactionTimeoutMs: 0 }, 'INVALID_TRANSACTION_TIMEOUT'],
      [{ ...init(), transactionTimeoutMs: 900_001 }, 'INVALID_TRANSACTION_TIMEOUT'],
      [{ ...init(), enable2Pc: true }, 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'],
      [{ ...init(), keepPreparedTxn: true }, 'UNSUPPORTED_VERSION'],
    ]
    for (const [command, error] of cases) assert.equal(coordinator.call(command), error)
    coordinator.nextProducerId = null
    assert.equal(coordinator.call(init()), 'COORDINATOR_LOAD_IN_PROGRESS')
    assert.deepEqual(coordinator.log, [])
  })

  test('a producer can retry its epoch bump until another producer replaces it', () => {
    const coordinator = loaded('Empty')
    const responses = [init(at(5)), init(at(5)), init(), init(at(5)), init(at(6)), init(at(7, 99))].map((it) => coordinator.call(it))
    assert.deepEqual(responses, ['NONE 100:6', 'NONE 100:6', 'NONE 100:7', 'PRODUCER_FENCED', 'PRODUCER_FENCED', 'PRODUCER_FENCED'])
  })

  test('the next coordinator accepts the retry of an epoch bump, unless another producer has taken over', () => {
    for (const [epoch, expected] of [
      [5, 'NONE 100:6'],
      [32_766, 'NONE 1:0'],
    ] as const) {
      const coordinator = loaded('Empty', at(epoch))
      assert.equal(coordinator.call(init(at(epoch))), expected)
      coordinator.failOver()
      assert.equal(coordinator.call(init(at(epoch))), expected)
      coordinator.call(init())
      coordinator.failOver()
      assert.equal(coordinator.call(init(at(epoch))), 'PRODUCER_FENCED')
    }
  })

  test('neither a fenced producer nor a delayed epoch bump aborts the ongoing transaction', () => {
    const coordinator = loaded('Empty')
    const commands = [init(), init(at(6)), add(at(7)), init(at(5)), init(at(6)), end(at(7), true)]
    assert.deepEqual(
      commands.map((it) => coordinator.call(it)),
      ['NONE 100:6', 'NONE 100:7', 'NONE', 'PRODUCER_FENCED', 'PRODUCER_FENCED', 'NONE 100:8'],
    )
  })

  test('an exhausted epoch rotates the producer id, and both bumps can be retried', () => {
    const coordinator = loaded('Empty', at(32_765))
    const responses = [32_765, 32_765, 32_766, 32_766].map((epoch) => coordinator.call(init(at(epoch))))
    assert.deepEqual(responses, ['NONE 100:32766', 'NONE 100:32766', 'NONE 1:0', 'NONE 1:0'])
  })

  for (const transactionVersion of [0, 1, 2]) {
    test(`aborts an ongoing transaction and responds after its markers, at transaction.version ${transactionVersion}`, () => {
      const coordinator = loaded('Ongoing', {}, { transactionVersion })
      const replies = coordinator.submit(init())
      assert.equal(summary(replies[0]), 'pending')
      const topics = [{ topic: 't', partitions: [0] }]
      assert.deepEqual(coordinator.writeMarkers(), [
        { transactionalId: 'id', ...at(6), committed: false, transactionVersion: transactionVersion === 2 ? 2 : 0, topics },
      ])
      assert.equal(summary(replies[0]), 'NONE 100:7')
      assert.deepEqual(coordinator.trace().slice(1), ['PrepareAbort 100:6', 'CompleteAbort 100:6', 'Empty 100:7'])
      assert.equal(coordinator.log.at(-1)?.valueVersion, Math.min(transactionVersion, 1))
    })
  }
})

test('clients that predate PRODUCER_FENCED get INVALID_PRODUCER_EPOCH', () => {
  const coordinator = loaded('Empty')
  const commands = (newer: number) => [
    init(at(1), 3 + newer),
    add(at(1), [0], 1 + newer),
    addOffsets(at(1), 1 + newer),
    end(at(1), true, 1 + newer),
  ]
  for (const command of commands(0)) assert.equal(coordinator.call(command), 'INVALID_PRODUCER_EPOCH')
  for (const command of commands(1)) assert.equal(coordinator.call(command), 'PRODUCER_FENCED')
})

describe('AddPartitionsToTxn', () => {
  test('writes only new partitions, and keeps the start time', () => {
    const coordinator = loaded('CompleteCommit')
    coordinator.advance(10)
    const startTimestamp = coordinator.wallTime
    for (const command of [add(at(5), [1, 1]), add(at(5), [1]), add(at(5), [1, 2]), addOffsets(at(5))]) {
      assert.match(coordinator.call(command), /^(NONE,?)+$/)
      coordinator.advance(10)
    }
    assert.equal(coordinator.log.length, 4)
    assert.deepEqual(coordinator.submit({ api: 'describeTransaction', transactionalId: 'id' })[0]?.response, {
      errorCode: 0,
      transactionalId: 'id',
      transactionState: 'Ongoing',
      transactionTimeoutMs: timeoutMs,
      transactionStartTimeMs: startTimestamp,
      ...at(5),
      topics: [
        { topic: 't', partitions: [1, 2] },
        { topic: '__consumer_offsets', partitions: [7] },
      ],
    })
  })

  test('adds nothing if a partition is unknown, or if a client names an internal topic', () => {
    const coordinator = loaded('Empty')
    assert.equal(coordinator.call(add(at(5), [0, -1])), 'OPERATION_NOT_ATTEMPTED,UNKNOWN_TOPIC_OR_PARTITION')
    const internal = { ...add(at(5)), topics: [{ topic: '__consumer_offsets', partitions: [0] }] }
    assert.equal(coordinator.call({ ...internal, version: 3 }), 'TOPIC_AUTHORIZATION_FAILED')
    assert.equal(coordinator.log.length, 1)
    assert.equal(coordinator.call(internal), 'NONE')
  })

  test('verifies without writing or waiting', () => {
    const verify = (producer: Producer) => ({ ...add(producer, [0, 1]), verifyOnly: true })
    const coordinator = loaded('Ongoing')
    assert.equal(coordinator.call(verify(at(5))), 'NONE,TRANSACTION_ABORTABLE')
    assert.equal(coordinator.call(verify(at(4))), 'PRODUCER_FENCED,PRODUCER_FENCED')
    assert.equal(coordinator.call(verify(at(5, 9))), 'INVALID_PRODUCER_ID_MAPPING,INVALID_PRODUCER_ID_MAPPING')
    assert.equal(coordinator.log.length, 1)
    assert.equal(loaded('PrepareCommit').call(verify(at(5))), 'CONCURRENT_TRANSACTIONS,CONCURRENT_TRANSACTIONS')
  })

  test('rejects a partition beyond the batch limit, and the largest transaction can commit', () => {
    const coordinator = loaded('Empty', at(32_766), { recordBatchBytesMax: 400 })
    let count = 0
    while (coordinator.call(add(at(32_766), [count])) === 'NONE') count += 1
    assert.ok(count > 50)
    assert.equal(coordinator.call(add(at(32_766), [count])), 'UNKNOWN_SERVER_ERROR')
    assert.equal(coordinator.call(end(at(32_766), true)), 'NONE 1:0')
    assert.equal(coordinator.writeMarkers()[0]?.topics[0]?.partitions.length, count)
    assert.equal(coordinator.call({ ...init(), transactionalId: 'x'.repeat(400) }), 'UNKNOWN_SERVER_ERROR')
  })
})

describe('EndTxn', () => {
  const fenced = 'PRODUCER_FENCED'
  const invalid = 'INVALID_TXN_STATE'
  /** The columns are abort, abort with the previous epoch, commit, and commit with the previous epoch. */
  const table: readonly (readonly [version: number, state: TransactionState, ...responses: string[]])[] = [
    [4, 'Empty', invalid, fenced, invalid, fenced],
    [4, 'Ongoing', 'NONE > PrepareAbort 100:5', fenced, 'NONE > PrepareCommit 100:5', fenced],
    [4, 'PrepareAbort', 'pending', fenced, 'pending', fenced],
    [4, 'PrepareCommit', 'pending', fenced, 'pending', fenced],
    [4, 'CompleteAbort', 'NONE', fenced, invalid, fenced],
    [4, 'CompleteCommit', invalid, fenced, 'NONE', fenced],
    [5, 'Empty', 'NONE 100:6 > PrepareAbort 100:6', fenced, invalid, fenced],
    [5, 'Ongoing', 'NONE 100:6 > PrepareAbort 100:6', fenced, 'NONE 100:6 > PrepareCommit 100:6', fenced],
    [5, 'PrepareAbort', 'pending', 'pending', 'pending', 'pending'],
    [5, 'PrepareCommit', 'pending', 'pending', 'pending', 'pending'],
    [5, 'CompleteAbort', 'NONE 100:6 > PrepareAbort 100:6', 'NONE 100:5', invalid, fenced],
    [5, 'CompleteCommit', 'NONE 100:6 > PrepareAbort 100:6', invalid, invalid, 'NONE 100:5'],
  ]
  for (const [version, state, ...expected] of table) {
    test(`version ${version} in state ${state}`, () => {
      const commands = [false, true].flatMap((committed) => [5, 4].map((epoch) => end(at(epoch), committed, version)))
      const actual = commands.map((command) => {
        const coordinator = loaded(state)
        return [coordinator.call(command), ...coordinator.trace().slice(1)].join(' > ')
      })
      assert.deepEqual(actual, expected)
    })
  }

  test('rotates an exhausted producer id across coordinator changes', () => {
    const coordinator = loaded('Ongoing', at(32_766))
    coordinator.nextProducerId = null
    assert.equal(coordinator.call(end(at(32_766), true)), 'COORDINATOR_LOAD_IN_PROGRESS')
    coordinator.nextProducerId = 200
    assert.equal(coordinator.call(end(at(32_766), true)), 'NONE 200:0')
    coordinator.failOver()
    assert.equal(coordinator.writeMarkers()[0]?.producerEpoch, 32_767)
    coordinator.failOver()
    assert.equal(coordinator.call(end(at(32_766), true)), 'NONE 200:0')
    assert.equal(coordinator.call(add(at(0, 200))), 'NONE')
    assert.equal(coordinator.call(end(at(32_766), true)), 'INVALID_PRODUCER_ID_MAPPING')
    assert.deepEqual(coordinator.trace().slice(1), ['PrepareCommit 100:32767', 'CompleteCommit 200:0', 'Ongoing 200:0'])
  })

  test('commits after a topic of the transaction is deleted', () => {
    const coordinator = loaded('Ongoing')
    coordinator.deletedTopics.add('t')
    assert.equal(coordinator.call(end(at(5), true)), 'NONE 100:6')
    coordinator.writeMarkers()
    assert.equal(coordinator.trace().at(-1), 'CompleteCommit 100:6')
  })

  test('completes after transaction.version is lowered to 0', () => {
    const coordinator = loaded('Ongoing', at(32_766), { transactionVersion: 0 })
    assert.equal(coordinator.call(end(at(32_766), true)), 'NONE 1:0')
    coordinator.failOver()
    coordinator.writeMarkers()
    assert.equal(coordinator.trace().at(-1), 'CompleteCommit 1:0')
  })
})

describe('invariants', () => {
  test('an illegal change fails an assertion', () => {
    const cases: readonly (readonly [TransactionState, Partial<TransactionMetadata>, RegExp])[] = [
      ['PrepareCommit', { state: 'CompleteAbort', topics: [] }, /producer 100, PrepareCommit to CompleteAbort: illegal transition/],
      ['Empty', { state: 'PrepareCommit' }, /illegal transition/],
      ['Empty', at(4), /id or epoch/],
      ['Empty', at(0, 200), /id or epoch/],
      ['Ongoing', at(6), /id or epoch/],
      ['Ongoing', { state: 'PrepareCommit', topics: [] }, /markers/],
      ['PrepareAbort', { state: 'CompleteAbort' }, /partitions remain/],
      ['Ongoing', { startTimestamp: 1 }, /timeout/],
    ]
    for (const [state, changes, message] of cases) {
      const from = loaded(state).log[0]?.metadata ?? assert.fail('no record')
      assert.throws(() => transition(from, 0, changes), message)
    }
  })

  test('an id with an inconsistent stored record fails no assertion, and can be initialized again', () => {
    const states = ['Empty', 'Ongoing', 'PrepareCommit', 'PrepareAbort', 'CompleteCommit', 'CompleteAbort'] as const
    const topics = [{ topic: 't', partitions: [0, 0] }]
    const records = [-32_768, -1, 5, 32_767].flatMap((epoch) =>
      [-1, 100, 200].map((nextProducerId) => ({ ...at(epoch), nextProducerId, topics, clientTransactionVersion: 2 })),
    )
    for (const [state, record] of states.flatMap((it) => records.map((fields) => [it, fields] as const))) {
      for (const command of [init(record), add(record, [1, 2]), end(record, true), end(record, false), end(record, true, 4)]) {
        const coordinator = loaded(state, record)
        coordinator.submit(command)
        coordinator.writeMarkers()
        coordinator.advance(timeoutMs)
        coordinator.writeMarkers()
        assert.match(coordinator.call(init()), /^NONE/)
      }
    }
  })
})

describe('markers', () => {
  test('the response and the markers wait for the commit, also after a load; other ids do not', () => {
    const coordinator = loaded('Ongoing')
    coordinator.call({ ...init(), transactionalId: 'other' })
    coordinator.commitsAtOnce = false
    assert.equal(coordinator.call(end(at(5), true)), 'pending')
    assert.equal(coordinator.call({ api: 'describeTransaction', transactionalId: 'id' }), 'pending')
    assert.equal(coordinator.call({ api: 'describeTransaction', transactionalId: 'other' }), 'NONE')
    assert.deepEqual(coordinator.takePrepared(), [])
    coordinator.failOver()
    assert.deepEqual(coordinator.takePrepared(), [])
    coordinator.commit()
    assert.equal(coordinator.takePrepared().length, 1)
    assert.deepEqual(coordinator.takePrepared(), [])
  })

  test('a repeated acknowledgement does not complete the next transaction of the same epoch', () => {
    const coordinator = loaded('PrepareCommit')
    const [transaction] = coordinator.writeMarkers()
    assert.ok(transaction)
    coordinator.call(add(at(5), [0], 3))
    coordinator.call(end(at(5), true, 4))
    coordinator.call({ api: 'markersWritten', transaction })
    assert.equal(coordinator.trace().at(-1), 'PrepareCommit 100:5')
  })

  test('a waiting duplicate of EndTxn does not end the transaction that a waiting request begins', () => {
    const coordinator = loaded('PrepareCommit')
    const replies = [add(at(5), [1], 3), end(at(5), true, 4)].map((command) => coordinator.submit(command))
    coordinator.writeMarkers()
    assert.deepEqual(
      replies.map(([reply]) => summary(reply)),
      ['NONE', 'NONE'],
    )
    assert.deepEqual(coordinator.trace().slice(1), ['CompleteCommit 100:5', 'Ongoing 100:5'])
  })

  test('each request waits for a limited time, and is not executed afterwards', () => {
    const coordinator = loaded('PrepareCommit')
    const first = coordinator.submit(add(at(5)))
    coordinator.advance(100)
    const second = coordinator.submit(init())
    coordinator.advance(markerWaitMaxMs - 100)
    assert.deepEqual([summary(first[0]), summary(second[0])], ['CONCURRENT_TRANSACTIONS', 'pending'])
    coordinator.now += 100
    coordinator.writeMarkers()
    assert.equal(summary(second[0]), 'CONCURRENT_TRANSACTIONS')
    assert.deepEqual(coordinator.trace().slice(1), ['CompleteCommit 100:5'])
  })

  test('AddOffsetsToTxn waits longer', () => {
    const coordinator = loaded('PrepareCommit')
    const replies = coordinator.submit(addOffsets(at(5)))
    coordinator.advance(addOffsetsWaitMaxMs - 1)
    assert.equal(summary(replies[0]), 'pending')
    coordinator.advance(1)
    assert.equal(summary(replies[0]), 'CONCURRENT_TRANSACTIONS')
  })

  test('a wait also ends while the log cannot be written', () => {
    const coordinator = loaded('PrepareCommit')
    const replies = coordinator.submit(add(at(5)))
    coordinator.advanceWithoutWrites(markerWaitMaxMs)
    assert.equal(summary(replies[0]), 'CONCURRENT_TRANSACTIONS')
  })

  test('a waiting request that does not fit in the batch of the completion is retried', () => {
    const coordinator = loaded('PrepareCommit', {}, { recordBatchBytesMax: 200 })
    const replies = coordinator.submit(add(at(5)))
    coordinator.writeMarkers()
    assert.equal(summary(replies[0]), 'CONCURRENT_TRANSACTIONS')
    assert.equal(coordinator.call(add(at(5))), 'NONE')
  })
})

describe('timeouts', () => {
  function assertAbortsAfter(coordinator: Coordinator, ms: number): void {
    coordinator.advance(ms - 1)
    assert.deepEqual(coordinator.timedOut, [])
    coordinator.advance(1)
    assert.deepEqual(coordinator.timedOut, ['id'])
    assert.match(coordinator.trace().at(-1) ?? '', /^PrepareAbort/)
  }

  test('count from the first partition, ignore wall-clock steps, and fence the producer', () => {
    const coordinator = loaded('Empty')
    coordinator.call(add(at(5)))
    coordinator.advance(1_000)
    coordinator.wallTime -= 3_600_000
    coordinator.call(add(at(5), [1]))
    coordinator.wallTime += 7_200_000
    assertAbortsAfter(coordinator, timeoutMs - 1_000)
    coordinator.writeMarkers()
    assert.equal(coordinator.call(add(at(5))), 'PRODUCER_FENCED')
    assert.equal(coordinator.call(init(at(5))), 'NONE 100:6')
  })

  test('survive a coordinator change', () => {
    const coordinator = loaded('Ongoing')
    coordinator.advance(20_000)
    coordinator.failOver()
    assertAbortsAfter(coordinator, timeoutMs - 20_000)
  })

  test('are not extended by a start time in the future', () => {
    assertAbortsAfter(loaded('Ongoing', { startTimestamp: 1_800_000_000_000 }), timeoutMs)
  })

  test('do not carry over to the next transaction', () => {
    const coordinator = loaded('Ongoing')
    coordinator.advance(50_000)
    coordinator.call(end(at(5), true))
    coordinator.submit(add(at(6)))
    coordinator.writeMarkers()
    assertAbortsAfter(coordinator, timeoutMs)
  })

  test('are retried until the broker has a producer id for the rotation', () => {
    const coordinator = loaded('Ongoing', at(32_766))
    coordinator.nextProducerId = null
    coordinator.call({ api: 'skipTime', ms: timeoutMs })
    coordinator.advance(0)
    coordinator.nextProducerId = 200
    assertAbortsAfter(coordinator, abortRetryMs)
  })

  test("do not apply to Kafka's two-phase commit transactions", () => {
    const coordinator = loaded('Ongoing', { timeoutMs: 2 ** 31 - 1 })
    coordinator.advance(2 ** 32)
    assert.deepEqual(coordinator.trace(), ['Ongoing 100:5'])
  })
})

for (const recordBatchBytesMax of [1_000, 1_048_588]) {
  test(`expiry removes only idle ids, in batches of at most ${recordBatchBytesMax} bytes`, () => {
    const coordinator = loaded('Ongoing', {}, { recordBatchBytesMax })
    for (let i = 0; i < 600; i += 1) coordinator.call({ ...init(), transactionalId: `old-${i}` })
    coordinator.call({ ...end(at(0, 2), false), transactionalId: 'old-1' })
    coordinator.advance(1)
    coordinator.call({ ...init(), transactionalId: 'recent' })
    coordinator.advance(999)
    coordinator.call({ api: 'expire', idleSince: coordinator.wallTime - 1_000 })
    coordinator.call({ ...init(), transactionalId: 'old-0' })
    coordinator.advance(0)
    coordinator.failOver()
    assert.deepEqual(list(coordinator, {}), ['id', 'old-0', 'old-1', 'recent'])
    assert.equal(coordinator.call({ api: 'describeTransaction', transactionalId: 'old-2' }), 'TRANSACTIONAL_ID_NOT_FOUND')
  })
}

const listAll: ListTransactionsCommand = {
  api: 'listTransactions',
  stateFilters: [],
  producerIdFilters: [],
  durationFilter: -1,
  transactionalIdPattern: null,
}

/** The matching ids, followed by the unknown states. */
function list(coordinator: Coordinator, filters: Partial<ListTransactionsCommand>): string[] {
  const [reply] = coordinator.submit({ ...listAll, ...filters })
  assert.ok(reply?.api === 'listTransactions')
  return [...reply.response.transactionStates.map((it) => it.transactionalId), ...reply.response.unknownStateFilters]
}

test('ListTransactions applies every filter', () => {
  const coordinator = loaded('Ongoing')
  coordinator.call({ ...init(), transactionalId: 'idle' })
  coordinator.advance(1_000)
  assert.deepEqual(list(coordinator, { transactionalIdPattern: '' }), ['id', 'idle'])
  assert.deepEqual(list(coordinator, { stateFilters: ['Empty', 'Dead'] }), ['idle'])
  assert.deepEqual(list(coordinator, { stateFilters: ['ongoing'] }), ['ongoing'])
  assert.deepEqual(list(coordinator, { producerIdFilters: [100, 3] }), ['id'])
  assert.deepEqual(list(coordinator, { stateFilters: ['Ongoing'], durationFilter: 999 }), ['id'])
  assert.deepEqual(list(coordinator, { stateFilters: ['Ongoing'], durationFilter: 1_000 }), [])
  assert.deepEqual(list(coordinator, { transactionalIdPattern: 'i.' }), ['id'])
  assert.equal(coordinator.call({ ...listAll, transactionalIdPattern: '(' }), 'INVALID_REGULAR_EXPRESSION')
})
