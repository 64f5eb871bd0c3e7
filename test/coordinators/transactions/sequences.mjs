// The request sequences of the differential test. Each gets a RawProducer with its own transactional id, group and topic (two partitions).
// A sequence must send the same number of requests whatever the responses are.
import { buildBatch } from '../../rig/build.mjs'
import { subscription } from '../../rig/group-bytes.mjs'
import { protocols } from './raw-producer.mjs'

/**
 * @typedef {object} Sequence
 * @property {string} name
 * @property {(producer: import('./raw-producer.mjs').RawProducer) => Promise<unknown>} run
 * @property {keyof typeof protocols} [protocol]
 * @property {{ epoch: number, state: string, partitions?: number[] }} [stored] a record that the coordinator loads before the sequence runs
 */

/** @type {Sequence[]} */
export const sequences = []

/** The last epoch that a coordinator assigns to a producer. */
const lastEpoch = 32_766
const results = /** @type {const} */ (['commit', 'abort'])
const opposite = { commit: 'abort', abort: 'commit' }
/** The overrides for a batch of a producer that is not idempotent. */
const plain = { id: null, pid: -1, epoch: -1, sequence: -1, transactional: false }
const versions = (from, to) => Array.from({ length: to - from + 1 }, (_, index) => from + index)

/** @param {string} name @param {Sequence['run']} run @param {Partial<Sequence>} [options] */
function sequence(name, run, options) {
  sequences.push({ name, run, ...options })
}

/** Adds a sequence for each client protocol. @type {typeof sequence} */
function forEachProtocol(name, run, options) {
  for (const protocol of Object.keys(protocols)) sequence(`${name} (${protocol} client)`, run, { ...options, protocol })
}

/** Overrides that name another producer than the current one. */
const wrongProducers = (p) => [
  { epoch: p.epoch - 1 },
  { epoch: p.epoch + 1 },
  { pid: p.unknownPid },
  { id: `${p.name}-unknown` },
  { id: '' },
]

/** Initializes the producer with epoch 2, so that two lower epochs exist. */
async function initThreeTimes(p) {
  for (let i = 0; i < 3; i += 1) await p.init()
}

sequence('ApiVersions lists the transaction APIs', (p) =>
  p.request('apiVersions', 4, { clientSoftwareName: 'test', clientSoftwareVersion: '1' }, '', {}, (response) => {
    const ranges = response.apiKeys.filter(({ apiKey }) => [10, 22, 24, 25, 26, 27, 28, 61, 65, 66].includes(apiKey))
    const supported = response.supportedFeatures.find(({ name }) => name === 'transaction.version')
    const text = ranges.map((it) => `${it.apiKey}: ${it.minVersion}-${it.maxVersion}`).sort()
    return `${text.join(', ')}; transaction.version ${supported?.minVersion}-${supported?.maxVersion}`
  }),
)

sequence('FindCoordinator in every version', async (p) => {
  for (const version of versions(1, 6)) await p.findCoordinator({ version })
  for (const version of [3, 6]) await p.findCoordinator({ version, key: '' })
})

sequence('InitProducerId in every version', async (p) => {
  for (const version of versions(0, 5)) await p.init({ version })
  await p.describe()
})

sequence('InitProducerId with invalid fields', async (p) => {
  for (const timeoutMs of [0, -1, 900_001, 2 ** 31 - 1]) await p.init({ timeoutMs })
  await p.init({ id: '' })
  await p.init({ pid: p.unknownPid })
  await p.init({ epoch: 0 })
  await p.describe()
  await p.init({ timeoutMs: 900_000 })
  await p.init({ timeoutMs: 900_001 })
  await p.describe()
  await p.init({ id: null, timeoutMs: 0 })
  await p.init({ id: null, pid: p.pid, epoch: 0 })
})

sequence('InitProducerId with an expected producer id and epoch', async (p) => {
  await p.init({ pid: p.unknownPid, epoch: 7 })
  for (const epoch of [0, 0, 1, 1, 0, 3]) await p.init({ pid: p.pid, epoch })
  for (const version of [3, 4]) await p.init({ version, pid: p.unknownPid, epoch: p.epoch })
  await p.init()
  await p.init({ pid: p.pid, epoch: p.epoch - 1 })
})

sequence('AddPartitionsToTxn and AddOffsetsToTxn in every version', async (p) => {
  await initThreeTimes(p)
  for (const version of versions(0, 5)) {
    await p.addPartitions({ version, epoch: 1 })
    await p.addPartitions({ version, topics: { [p.topic]: [version % 2] } })
  }
  for (const version of versions(0, 4)) {
    await p.addOffsets({ version, epoch: 1 })
    await p.addOffsets({ version })
  }
  await p.describe()
})

sequence('AddPartitionsToTxn and AddOffsetsToTxn with invalid fields', async (p) => {
  await initThreeTimes(p)
  for (const wrong of wrongProducers(p)) {
    await p.addPartitions(wrong)
    await p.addPartitions({ ...wrong, version: 5, verifyOnly: true })
    await p.addOffsets(wrong)
  }
  for (const version of [3, 5]) {
    await p.addPartitions({ version, topics: { [p.topic]: [0, 2, -1] } })
    await p.addPartitions({ version, topics: { [p.topic]: [0], missing: [0], '': [0] } })
  }
  await p.describe()
  await p.addPartitions({ topics: {} })
  await p.describe()
  await p.addPartitions({ topics: { [p.topic]: [1, 1] } })
  await p.addPartitions({ topics: { __consumer_offsets: [0] } })
  await p.addOffsets({ group: '' })
  await p.describe()
  await p.end('abort')
})

sequence('AddPartitionsToTxn verifies partitions', async (p) => {
  const verify = (version) => p.addPartitions({ version, verifyOnly: true, topics: { [p.topic]: [0, 1] } })
  await p.init()
  for (const version of [4, 5]) await verify(version)
  await p.addPartitions()
  for (const version of [4, 5]) await verify(version)
  await p.addPartitions({ version: 5, verifyOnly: true, topics: { [p.topic]: [0, 2] } })
  await p.end('commit')
  await verify(5)
})

forEachProtocol('EndTxn in every version', async (p) => {
  await initThreeTimes(p)
  for (const version of p.isClassic ? versions(0, 4) : [5]) {
    await p.addPartitions()
    await p.end('commit', { version, epoch: 0 })
    await p.end(results[version % 2], { version })
    await p.end(opposite[results[version % 2]], { version })
  }
  await p.fetch()
})

forEachProtocol('Produce in every version, before and after AddPartitionsToTxn', async (p) => {
  const all = p.isClassic ? versions(3, 11) : [13, 12]
  await initThreeTimes(p)
  for (const version of all) await p.produce({ version, epoch: 1 })
  for (const version of all) await p.produce({ version })
  await p.addPartitions()
  for (const version of all) await p.produce({ version })
  await p.describe()
})

sequence('TxnOffsetCommit in every version, outside and inside a transaction', async (p) => {
  await initThreeTimes(p)
  for (const version of versions(0, 4)) await p.txnOffsetCommit({ version })
  await p.addOffsets()
  for (const version of versions(0, 5)) await p.txnOffsetCommit({ version, epoch: 1 })
  for (const version of versions(0, 5)) await p.txnOffsetCommit({ version, offset: version })
  for (const version of versions(1, 10)) await p.offsetFetch({ version })
  await p.end('commit')
  await p.offsetFetch()
})

sequence('Fetch and ListOffsets in every version', async (p) => {
  await p.init()
  await p.send()
  await p.end('abort')
  await p.send()
  for (const version of versions(4, 18)) await p.fetch({ version })
  for (const version of versions(1, 11)) await p.listOffsets({ version })
})

sequence('Fetch and ListOffsets with interleaved transactions', async (p) => {
  await p.init({ id: `${p.name}-other` })
  const other = { id: `${p.name}-other`, pid: p.pid, epoch: p.epoch }
  await p.init()
  await p.send()
  for (const timestamp of [-1, -2, -3, -4, 0]) await p.listOffsets({ timestamp })
  await p.addPartitions(other)
  await p.produce(other)
  await p.produce(plain)
  await p.end('abort')
  await p.send()
  await p.end('abort')
  for (const offset of [0, 1, 2, 6, 7]) await p.fetch({ offset })
  await p.fetch({ isolation: 0 })
  for (const isolation of [0, 1]) await p.listOffsets({ isolation })
  await p.listOffsets({ timestamp: 0 })
  await p.describeProducers()
  await p.writeMarker('abort', { pid: other.pid, epoch: other.epoch })
  for (const offset of versions(0, 7)) await p.fetch({ offset, maxBytes: 1 })
  await p.fetch({ offset: 4 })
  await p.listOffsets()
})

sequence('DescribeTransactions and ListTransactions', async (p) => {
  await p.init({ id: `${p.name}-empty` })
  await p.init()
  await p.send()
  await p.describe({ ids: [p.name, `${p.name}-empty`, `${p.name}-unknown`, '', p.name] })
  await p.describe({ ids: [] })
  for (const version of versions(0, 2)) await p.listTransactions({ version })
  for (const states of [['Ongoing'], ['Empty', 'Dead', 'PrepareEpochFence'], ['ongoing', ''], ['Ongoing', 'Other']])
    await p.listTransactions({ states })
  for (const pid of [p.pid, p.unknownPid]) await p.listTransactions({}, [pid])
  for (const durationMs of [600_000, -2]) await p.listTransactions({ durationMs })
  for (const pattern of ['', '.*-empty', 'empty', '(', '(?=a)']) await p.listTransactions({ pattern })
  await p.end('commit')
  await p.listTransactions({ states: ['CompleteCommit'] })
})

for (const transactionVersion of [1, 2]) {
  sequence(`WriteTxnMarkers with transaction version ${transactionVersion}`, async (p) => {
    const write = (result, overrides) => p.writeMarker(result, { transactionVersion, ...overrides })
    await initThreeTimes(p)
    await p.send()
    for (const epoch of [1, 2, 3, 3, 2]) await write('abort', { epoch })
    await write('commit', { epoch: 4, coordinator: 1 })
    await write('commit', { epoch: 5 })
    await write('abort', { epoch: 5, coordinator: -1 })
    await write('abort', { pid: p.unknownPid })
    await p.fetch()
    await p.describeProducers()
    await p.produce()
  })
}

sequence('WriteTxnMarkers for unknown partitions and for offsets', async (p) => {
  await p.init()
  await p.send()
  await p.sendOffset()
  await p.writeMarker('commit', { version: 1, topics: { [p.topic]: [0, 2], missing: [0] } })
  await p.writeMarker('commit', { topics: { missing: [0] } })
  await p.fetch()
  const topics = { __consumer_offsets: [0] }
  await p.writeMarker('commit', { topics, transactionVersion: 2 })
  await p.offsetFetch()
  await p.writeMarker('commit', { topics, coordinator: 1 })
  await p.offsetFetch()
  await p.writeMarker('abort', { topics })
  await p.writeMarker('abort', { topics: { __consumer_offsets: [1] } })
})

for (const result of results) {
  forEachProtocol(`${result} of records and offsets`, async (p) => {
    await p.init()
    await p.send(0)
    await p.send(1)
    await p.sendOffset()
    await p.describe()
    await p.describeProducers()
    await p.fetch()
    for (const overrides of [{ partitions: [0, 1] }, { stable: false }, { all: true }]) await p.offsetFetch(overrides)
    await p.end(result)
    await p.describe()
    await p.describeProducers()
    for (const partition of [0, 1]) await p.fetch({ partition })
    await p.offsetFetch({ all: true })
  })

  forEachProtocol(`duplicate and delayed requests after ${result}`, async (p) => {
    await p.init()
    await p.send()
    await p.end(result)
    for (const again of [result, opposite[result]]) await p.end(again, { epoch: 0 })
    await p.produce({ epoch: 0 })
    await p.txnOffsetCommit({ epoch: 0 })
    await p.send()
    await p.end(opposite[result], { epoch: 0 })
    await p.describe()
    await p.fetch({ isolation: 0 })
  })

  forEachProtocol(`EndTxn without a transaction, first to ${result}`, async (p) => {
    await p.init()
    for (const next of [result, result, opposite[result]]) await p.end(next)
    await p.end('abort', { epoch: p.epoch - 1 })
    await p.send()
    await p.end(result)
    for (const next of results) await p.end(next)
    await p.describe()
  })

  sequence(`loading a prepared ${result}`, (p) => p.waitForMarkers().then(() => p.describe()), {
    stored: { epoch: 3, state: result === 'commit' ? 'PrepareCommit' : 'PrepareAbort', partitions: [0] },
  })

  forEachProtocol(
    `${result} in the last epoch`,
    async (p) => {
      await p.init()
      const last = { pid: p.pid, epoch: p.epoch }
      await p.send()
      await p.end(result)
      for (const again of [result, opposite[result]]) await p.end(again, last)
      await p.produce(last)
      await p.send()
      await p.end('commit')
      await p.fetch()
      await p.init(last)
    },
    { stored: { epoch: lastEpoch - 1, state: 'Empty' } },
  )
}

sequence(
  'InitProducerId in the last epoch',
  async (p) => {
    const last = { pid: p.pid, epoch: p.epoch }
    await p.init(last)
    await p.init(last)
    await p.addPartitions(last)
    await p.init()
    await p.init(last)
  },
  { stored: { epoch: lastEpoch, state: 'Empty' } },
)

forEachProtocol(
  'fencing in the last epoch',
  async (p) => {
    const last = { pid: p.pid, epoch: p.epoch }
    await p.send()
    await p.init()
    await p.end('commit', last)
    await p.fetch()
  },
  { stored: { epoch: lastEpoch, state: 'Empty' } },
)

forEachProtocol('EndTxn from another producer', async (p) => {
  await initThreeTimes(p)
  for (const wrong of wrongProducers(p)) await p.end('abort', wrong)
  await p.send()
  for (const wrong of wrongProducers(p)) await p.end('commit', wrong)
  await p.end('commit')
  for (const wrong of wrongProducers(p)) await p.end('abort', wrong)
  await p.fetch()
})

forEachProtocol('Produce with invalid fields', async (p) => {
  await initThreeTimes(p)
  const invalid = [{ id: null }, { partition: 2 }, { topic: 'missing' }, ...wrongProducers(p).reverse()]
  for (const overrides of invalid) await p.produce(overrides)
  await p.describe()
  await p.send()
  for (const overrides of [...invalid, { control: true }]) await p.produce(overrides)
  await p.fetch({ isolation: 0 })
  await p.describeProducers()
})

forEachProtocol('Produce with a batch that no transaction may contain', async (p) => {
  await p.init()
  for (const overrides of [{ control: true }, { topic: '__consumer_offsets' }, { pid: -1 }]) await p.produce(overrides)
  await p.describe()
})

sequence('a delayed retry of a batch after its transaction', async (p) => {
  await p.init()
  await p.send()
  await p.end('commit')
  await p.produce({ sequence: 0 })
  await p.send()
})

forEachProtocol('sequence numbers and plain batches', async (p) => {
  await p.init()
  // The first batch of a partition has its own rule for sequence numbers.
  await p.produce(plain)
  if (p.isClassic) await p.addPartitions()
  for (const sequence of [5, 0, 0, 9]) await p.produce({ sequence })
  await p.produce({ transactional: false })
  await p.produce({ transactional: false, id: null })
  await p.produce({ acks: 1 })
  await p.produce({ partition: 1 })
  await p.end('commit')
  if (p.isClassic) await p.addPartitions()
  await p.produce({ sequence: 20 })
  await p.produce({ transactional: false })
  await p.produce()
  await p.fetch({ isolation: 0 })
})

forEachProtocol('a new producer fences an open transaction', async (p) => {
  await p.init()
  await p.send()
  await p.sendOffset()
  await p.init()
  const fenced = { epoch: 0 }
  await p.produce(fenced)
  await p.produce({ ...fenced, partition: 1 })
  await p.addPartitions(fenced)
  await p.txnOffsetCommit(fenced)
  for (const result of results) await p.end(result, fenced)
  await p.init({ pid: p.pid, epoch: 0 })
  await p.fetch()
  await p.offsetFetch()
})

forEachProtocol('a producer bumps its own epoch in a transaction', async (p) => {
  await p.init()
  await p.send()
  await p.init({ pid: p.unknownPid, epoch: 0 })
  await p.init({ pid: p.pid, epoch: 0 })
  await p.init({ pid: p.pid, epoch: 0 })
  await p.describe()
  await p.fetch()
})

forEachProtocol('InitProducerId with a stale epoch in a transaction', async (p) => {
  await initThreeTimes(p)
  await p.send()
  await p.init({ pid: p.pid, epoch: 0 })
  await p.describe()
})

for (const [name, stored] of [
  ['a transaction times out', undefined],
  ['a transaction times out in the last epoch', { epoch: lastEpoch - 1, state: 'Empty' }],
]) {
  const run = async (p) => {
    await p.init({ timeoutMs: 100 })
    const before = { pid: p.pid, epoch: p.epoch }
    await p.addPartitions({ version: p.isClassic ? 3 : 5 })
    await p.waitForState((state) => state === 'CompleteAbort')
    await p.describe()
    await p.fetch()
    await p.produce()
    await p.addPartitions()
    for (const result of results) await p.end(result, before)
    await p.init(before)
  }
  forEachProtocol(name, run, { stored })
}

forEachProtocol('TxnOffsetCommit with invalid fields', async (p) => {
  await initThreeTimes(p)
  if (p.isClassic) await p.addOffsets()
  for (const wrong of wrongProducers(p)) await p.txnOffsetCommit(wrong)
  await p.txnOffsetCommit({ generation: 1, member: 'nobody' })
  await p.txnOffsetCommit({ topics: { missing: [0] } })
  await p.txnOffsetCommit({ topics: {} })
  await p.txnOffsetCommit({ metadata: 'm'.repeat(4097) })
  await p.txnOffsetCommit({ group: '' })
  await p.offsetFetch()
  await p.txnOffsetCommit({ topics: { [p.topic]: [0, 2], missing: [0] }, metadata: null, offset: -5 })
  await p.txnOffsetCommit({ generation: 1, member: 'nobody' })
  await p.end('commit')
  await p.offsetFetch({ all: true })
})

/** Sends OffsetCommit outside any transaction. */
function offsetCommit(p, offset) {
  const topics = [{ name: p.topic, partitions: [{ partitionIndex: 0, committedOffset: offset, committedMetadata: 'plain' }] }]
  const body = { groupId: p.name, generationIdOrMemberEpoch: -1, memberId: '', topics }
  return p.request('offsetCommit', 9, body, '', { offset }, (it) => `error ${it.topics[0].partitions[0].errorCode}`)
}

sequence('plain and transactional commits of one offset', async (p) => {
  await p.init()
  await offsetCommit(p, 1)
  await p.sendOffset({ offset: 2 })
  for (const overrides of [{ stable: false }, { all: true }]) await p.offsetFetch(overrides)
  await offsetCommit(p, 3)
  await p.offsetFetch()
  await p.end('commit')
  await p.offsetFetch()
  await p.sendOffset({ offset: 4 })
  await p.end('abort')
  await p.offsetFetch()
})

sequence('deleting offsets and groups during a transaction', async (p) => {
  await p.init()
  await p.sendOffset({ topics: { [p.topic]: [0, 1] } })
  const topics = [{ name: p.topic, partitions: [{ partitionIndex: 0 }] }]
  await p.request('offsetDelete', 0, { groupId: p.name, topics }, '', {}, (it) => `error ${it.errorCode}`)
  await p.offsetFetch({ partitions: [0, 1] })
  await p.end('commit')
  await p.offsetFetch({ partitions: [0, 1] })
  await p.sendOffset()
  await p.request('deleteGroups', 2, { groupsNames: [p.name] }, '', {}, (it) => `error ${it.results[0].errorCode}`)
  await p.offsetFetch()
  await p.end('commit')
  await p.offsetFetch({ all: true })
})

/** Commits with correct and incorrect group membership. */
async function commitAsMembers(p, member, generation) {
  await p.init()
  await p.sendOffset({ member, generation })
  for (const wrong of [
    { generation: generation + 1 },
    { generation: generation - 1 },
    { generation: -1 },
    { member: 'nobody' },
    { member: '' },
    { member: '', generation: -1 },
    { instance: 'static' },
    { instance: 'other' },
    { instance: 'static', member: 'nobody' },
  ])
    await p.txnOffsetCommit({ member, generation, ...wrong })
  await p.txnOffsetCommit({ version: 2 })
  await p.end('commit')
  await p.offsetFetch()
}

forEachProtocol('TxnOffsetCommit in a classic group', async (p) => {
  const { memberId, generationId } = await p.call('joinGroup', 9, {
    groupId: p.name,
    groupInstanceId: 'static',
    memberId: '',
    sessionTimeoutMs: 60_000,
    rebalanceTimeoutMs: 60_000,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: subscription([p.topic]) }],
  })
  await commitAsMembers(p, memberId, generationId)
})

/** Returns the member epoch. */
async function joinConsumerGroup(p) {
  const { memberEpoch } = await p.call('consumerGroupHeartbeat', 1, {
    groupId: p.name,
    instanceId: 'static',
    memberId: 'member',
    memberEpoch: 0,
    rebalanceTimeoutMs: 60_000,
    subscribedTopicNames: [p.topic],
    topicPartitions: [],
  })
  return memberEpoch
}

forEachProtocol('TxnOffsetCommit in a consumer group', async (p) => commitAsMembers(p, 'member', await joinConsumerGroup(p)))

sequence('a topic is deleted during a transaction', async (p) => {
  await p.init()
  await p.send()
  await p.call('deleteTopics', 5, { topicNames: [p.topic], timeoutMs: 10_000 })
  await p.end('commit')
  await p.describe()
})

sequence(
  'AddPartitionsToTxn for several transactions',
  async (p) => {
    await p.init({ id: `${p.name}-other` })
    const other = p.identity({ id: `${p.name}-other` })
    await p.init()
    const topics = [{ name: p.topic, partitions: [0] }]
    const transactions = [{ ...other, verifyOnly: true }, p.identity({}), p.identity({ id: `${p.name}-unknown` })].map((it) => ({
      ...it,
      topics,
    }))
    await p.request('addPartitionsToTxn', 5, { transactions }, '', {}, ({ resultsByTransaction }) =>
      resultsByTransaction
        .map((it) => `${it.transactionalId} error ${it.topicResults[0].resultsByPartition[0].partitionErrorCode}`)
        .sort()
        .join(', '),
    )
    await p.describe({ ids: [p.name, other.transactionalId] })
  },
  { protocol: 'KIP-890' },
)

sequence('one Produce request for partitions inside and outside a transaction', async (p) => {
  await p.init()
  await p.addPartitions()
  const records = buildBatch({ ...p.identity({}), baseSequence: 0, isTransactional: true, timestamp: Date.now() }, [{ value: null }])
  const topicData = [{ name: p.topic, partitionData: [0, 1, 2].map((index) => ({ index, records })) }]
  await p.request('produce', 11, { transactionalId: p.name, acks: -1, timeoutMs: 10_000, topicData }, '', {}, ({ responses }) =>
    responses[0].partitionResponses
      .map((it) => `${it.index}: error ${it.errorCode}`)
      .sort()
      .join(', '),
  )
})

sequence('records of a transaction are deleted', async (p) => {
  const deleteBefore = (offset) => {
    const body = { topics: [{ name: p.topic, partitions: [{ partitionIndex: 0, offset }] }], timeoutMs: 10_000 }
    return p.request('deleteRecords', 2, body, '', { offset }, (it) => `error ${it.topics[0].partitions[0].errorCode}`)
  }
  await p.init()
  for (let i = 0; i < 3; i += 1) await p.send()
  await deleteBefore(1)
  await p.fetch({ offset: 1 })
  await p.listOffsets()
  await p.describeProducers()
  await p.end('abort')
  await p.fetch({ offset: 1 })
  await deleteBefore(2)
  await p.fetch({ offset: 2 })
})

sequence('the longest transactional id', async (p) => {
  const id = p.name.padEnd(32_767, 'n')
  await p.init({ id })
  await p.addPartitions({ id })
  await p.produce({ id })
  await p.describe({ ids: [id] })
})

sequence(
  'TxnOffsetCommit with topic ids',
  async (p) => {
    const version = 6
    await p.init()
    await p.txnOffsetCommit({ version, topics: { missing: [0] } })
    await p.txnOffsetCommit({ version, generation: 1, member: 'nobody' })
    await p.txnOffsetCommit({ version, group: '' })
    await p.txnOffsetCommit({ version, epoch: p.epoch + 1 })
    const generation = await joinConsumerGroup(p)
    for (const overrides of [
      { generation: generation + 1 },
      { generation: generation - 1 },
      { member: 'nobody' },
      { topics: { [p.topic]: [0, 2], missing: [0] } },
    ])
      await p.txnOffsetCommit({ version, member: 'member', generation, ...overrides })
    await p.end('commit')
    await p.offsetFetch()
    await p.request('deleteGroups', 3, { groupsNames: [p.name, 'missing'] }, '', {}, ({ results }) =>
      results
        .map((it) => `error ${it.errorCode} ${it.errorMessage}`)
        .sort()
        .join(', '),
    )
  },
  { protocol: 'KIP-890' },
)

sequence('ApiVersions with an expected cluster and node', async (p) => {
  const own = (await p.call('metadata', 12, { topics: [] })).clusterId
  for (const [cluster, clusterId] of Object.entries({ none: null, own, other: 'other', empty: '' }))
    for (const nodeId of [-2, -1, 1, 2]) {
      const body = { clientSoftwareName: 'test', clientSoftwareVersion: '1', clusterId, nodeId }
      await p.request(
        'apiVersions',
        5,
        body,
        '',
        { cluster, nodeId },
        (it) => `error ${it.errorCode}, ${it.apiKeys.length > 0 ? 'with' : 'no'} APIs`,
      )
    }
})
