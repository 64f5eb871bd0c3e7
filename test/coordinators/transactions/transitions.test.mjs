// @tier integration
// Compares the transaction state machine with Kafka's TransactionCoordinator class for every combination of stored state, feature level and
// request, including exhausted epochs. The responses, the markers and the bytes of the written records must be equal.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { runJava } from '../../protocol/java.mjs'
import { load } from '../../protocol/schemas.mjs'

const { add, Coordinator, end, init, noProducer, summary } = await load('coordinators', 'transactions', 'fixture.test.js')
const { encodeTransactionRecord, tombstone, transactionRecord } = await load('coordinators', 'transactions', 'records.js')
const { markerWaitMaxMs } = await load('coordinators', 'transactions', 'transaction-state-machine.js')

const { wallTime } = new Coordinator()
const epochMax = 32_767

/**
 * A trailing 2 selects transaction version 2. "Other" names partition 6, which is not in the stored transaction. Kafka writes partitions in
 * hash order, in which 6 follows 0.
 */
const requests = {
  init: (producer) => ({ ...init(producer), transactionTimeoutMs: 30_000 }),
  add: (producer) => add(producer, [0], 3),
  addOther: (producer) => add(producer, [6], 3),
  add2: (producer) => add(producer, [0], 5),
  verify: (producer) => ({ ...add(producer, [0]), verifyOnly: true }),
  verifyOther: (producer) => ({ ...add(producer, [6]), verifyOnly: true }),
  commit: (producer) => end(producer, true, 4),
  abort: (producer) => end(producer, false, 4),
  commit2: (producer) => end(producer, true, 5),
  abort2: (producer) => end(producer, false, 5),
}

function* storedStates(level) {
  yield null
  for (const state of ['Empty', 'Ongoing', 'PrepareCommit', 'PrepareAbort', 'CompleteCommit', 'CompleteAbort'])
    for (const producerEpoch of [0, 5, epochMax - 2, epochMax - 1, epochMax])
      for (const clientTransactionVersion of level === 0 ? [0] : [0, 2])
        for (const lastProducerEpoch of [-1, producerEpoch === 0 ? epochMax - 1 : producerEpoch - 1]) {
          const isPrepared = state.startsWith('Prepare')
          // Kafka never bumps an epoch to 0 without completing the transaction
          if (isPrepared && producerEpoch === 0 && clientTransactionVersion === 2) continue
          yield {
            state,
            producerId: 100,
            producerEpoch,
            previousProducerId: level === 0 ? -1 : producerEpoch === 0 ? 99 : 100,
            nextProducerId: isPrepared && producerEpoch === epochMax && clientTransactionVersion === 2 ? 101 : -1,
            lastProducerEpoch,
            timeoutMs: 60_000,
            topics: isPrepared || state === 'Ongoing' ? [{ topic: 't', partitions: [0] }] : [],
            startTimestamp: state === 'Empty' ? -1 : wallTime - 70_000,
            lastUpdateTimestamp: wallTime - 1_000,
            clientTransactionVersion,
          }
        }
}

function* allCases() {
  for (const level of [0, 1, 2])
    for (const stored of storedStates(level)) {
      yield { level, stored, request: 'timeout', producer: noProducer }
      yield { level, stored, request: 'init', producer: noProducer }
      const epoch = stored?.producerEpoch ?? 5
      const epochs = [epoch - 2, epoch - 1, epoch, epoch + 1].filter((it) => it >= 0 && it <= epochMax)
      const producers = [
        ...epochs.map((producerEpoch) => ({ producerId: 100, producerEpoch })),
        ...[epoch, epochMax - 1].map((producerEpoch) => ({ producerId: 99, producerEpoch })),
      ]
      // At level 0, Kafka cannot encode the state of a producer that uses transaction version 2
      for (const request of Object.keys(requests).filter((it) => level > 0 || !it.endsWith('2')))
        for (const producer of producers) yield { level, stored, request, producer }
    }
}

const recordOf = ({ level, stored }) => (stored === null ? tombstone('id') : transactionRecord('id', stored, level))

function inputLine(it) {
  const { key, value } = encodeTransactionRecord(recordOf(it))
  const { producerId, producerEpoch } = it.producer
  const lastEpoch = it.stored?.lastProducerEpoch ?? -1
  return [it.level, key.toString('hex'), value?.toString('hex') ?? '-', lastEpoch, it.request, producerId, producerEpoch].join('\t')
}

function outputLine(it) {
  const coordinator = new Coordinator({ transactionVersion: it.level }, [recordOf(it)])
  coordinator.nextProducerId = 200
  if (it.request === 'timeout') coordinator.advance(0)
  const replies = it.request === 'timeout' ? null : coordinator.submit(requests[it.request](it.producer))
  // Kafka does not wait for markers, so let the wait end first
  coordinator.now += markerWaitMaxMs
  const markers = coordinator
    .writeMarkers()
    .map((m) => `${m.committed ? 'COMMIT' : 'ABORT'} ${m.producerId}:${m.producerEpoch} version ${m.transactionVersion}`)
  const records = coordinator.log.slice(1).map((record) => {
    // Kafka keeps the last epoch only in memory. Its input has the tagged field, which it must skip.
    const { key, value } = encodeTransactionRecord({ ...record, metadata: { ...record.metadata, lastProducerEpoch: -1 } })
    return `${key.toString('hex')} ${value.toString('hex')} ${record.metadata.lastProducerEpoch}`
  })
  return [replies === null ? '-' : summary(replies[0]), markers.join(), records.join(), '.'].join('\t')
}

/** The cases in which Kafka fails with an internal error; see decision record 0041. */
function kafkaFails({ stored, request, producer }) {
  if (stored === null) return false
  if (request === 'commit2') return stored.state === 'Ongoing' && producer.producerEpoch === epochMax
  return request === 'init' && stored.producerEpoch >= epochMax - 1 && ![-1, stored.producerEpoch].includes(producer.producerEpoch)
}

/** Applies the deliberate differences of decision record 0041 to Kafka's output. */
function withDifferences({ stored, request, producer }, output) {
  const isStaleBump = request === 'init' && stored?.state === 'Ongoing' && ![-1, stored.producerEpoch].includes(producer.producerEpoch)
  if (isStaleBump) return ['PRODUCER_FENCED', '', '', '.'].join('\t')
  const isLate = request === 'commit2' && stored?.state === 'CompleteAbort' && producer.producerEpoch !== stored.producerEpoch
  return isLate ? output.replace('INVALID_TXN_STATE', 'PRODUCER_FENCED') : output
}

test("every transition matches Kafka's TransactionCoordinator", { skip: without('java') }, () => {
  const cases = [...allCases()]
  const outputs = runJava('Transitions', [String(wallTime)], cases.map(inputLine), 'coordinators/transactions')
  assert.equal(outputs.length, cases.length)
  const differences = []
  for (const [i, it] of cases.entries()) {
    const [ours, kafka] = [outputLine(it), withDifferences(it, outputs[i])]
    if (ours !== kafka && !(kafkaFails(it) && /^(!|UNKNOWN_SERVER_ERROR)/.test(kafka))) differences.push({ ...it, ours, kafka })
  }
  assert.deepEqual(
    differences.slice(0, 3),
    [],
    `${differences.length} of ${cases.length} differ: ${JSON.stringify(differences.slice(0, 3))}`,
  )
})
