// Compares the share coordinator's responses with recorded ones from Apache Kafka. To record them:
//   CLUSTER=kafka node test/coordinators/share/state-differential.test.mjs --record
import { join } from 'node:path'
import { compareWithKafka } from '../groups/recorded-responses.mjs'
import { properties, replay } from '../groups/replay.mjs'
import { root } from '../../rig/peers.mjs'
import { load } from '../../protocol/schemas.mjs'

const { Prng } = await load('base', 'prng.js')
const [available, acknowledged, archived] = [0, 2, 4]
const acceptsNoEpoch = { differs: 'Odradek accepts the epoch -1, as Kafka 4.3 does' }

const request = (call, version, entry, { topicId = '#t2', groupId = '@', ...step } = {}) => ({
  call,
  version,
  body: { groupId, topics: [{ topicId, partitions: [entry].flat().map((it) => ({ partition: 0, ...it })) }] },
  ...step,
})
const initialize = (entry, options) => request('initializeShareGroupState', 0, { stateEpoch: 1, startOffset: 0, ...entry }, options)
const read = (entry, options) => request('readShareGroupState', 0, { leaderEpoch: 0, ...entry }, options)
const summary = (entry, options) => request('readShareGroupStateSummary', 1, { leaderEpoch: 0, ...entry }, options)
const remove = (entry, options) => request('deleteShareGroupState', 0, { ...entry }, options)
const write = (entry, options, version = 1) =>
  request('writeShareGroupState', version, { stateEpoch: 1, leaderEpoch: 0, startOffset: -1, stateBatches: [], ...entry }, options)
const batch = (firstOffset, lastOffset, deliveryState, deliveryCount) => ({ firstOffset, lastOffset, deliveryState, deliveryCount })
const everyApi = (entry, options) => [read, write, summary, remove, initialize].map((step) => step(entry, options))
const find = (coordinatorKeys, step) => ({ call: 'findCoordinator', version: 6, body: { keyType: 2, coordinatorKeys }, ...step })

/** Overlapping batches, which the coordinator combines. */
function randomWrites(seed) {
  const prng = new Prng(seed)
  const randomBatch = (from) => {
    const first = from + prng.below(16)
    return batch(first, first + prng.below(6), prng.pick([available, acknowledged, archived]), prng.between(1, 3))
  }
  const writes = [0, 3, 6, 9].flatMap((startOffset) => [
    write({ startOffset, stateBatches: [0, 1, 2].map(() => randomBatch(startOffset)) }),
    read(),
  ])
  return { name: `random writes with seed ${seed}`, steps: [initialize(), ...writes] }
}

const sequences = Object.entries({
  'before the initialization and after the deletion': [...everyApi(), remove(), ...everyApi()],
  'an unknown start offset': [
    initialize({ startOffset: -1 }),
    read(),
    summary(),
    write({ startOffset: 5, deliveryCompleteCount: 0 }),
    summary(),
  ],
  'a write of version 0 has no count': [
    initialize(),
    write({ startOffset: 0, deliveryCompleteCount: 4 }),
    summary(),
    write({ startOffset: 1 }, {}, 0),
    summary(),
  ],
  'a delayed write lowers neither the start offset nor the count': [
    initialize(),
    write({ startOffset: 5, deliveryCompleteCount: 4 }),
    ...[5, 3, -1].flatMap((startOffset) => [write({ startOffset, deliveryCompleteCount: 2 }), summary()]),
  ],
  'a read raises the leader epoch, and a write does not': [
    initialize(),
    write({ leaderEpoch: 7 }),
    summary(),
    read({ leaderEpoch: 3 }),
    summary(),
    ...[read, write, summary].map((step) => step({ leaderEpoch: 2 })),
    ...[read, write].map((step) => step({ leaderEpoch: -1 }, acceptsNoEpoch)),
    summary({ leaderEpoch: -1 }),
  ],
  'state epochs': [
    initialize({ stateEpoch: 5 }),
    write({ stateEpoch: 4, stateBatches: [batch(1, 2, acknowledged, 1)] }),
    write({ stateEpoch: -1, stateBatches: [batch(1, 2, acknowledged, 1)] }, acceptsNoEpoch),
    write({ stateEpoch: 6, stateBatches: [batch(1, 2, acknowledged, 1)] }, { differs: 'Kafka accepts a higher state epoch' }),
    read(),
    ...[4, 5, 6].flatMap((stateEpoch) => [initialize({ stateEpoch, startOffset: stateEpoch }), read(), summary()]),
  ],
  'unknown topics and partitions': [...everyApi({}, { topicId: '#none' }), ...everyApi({ partition: 2 }), ...everyApi({ partition: -1 })],
  'an empty group id': everyApi({}, { groupId: '' }),
  'several partitions in one request': [
    request(
      'initializeShareGroupState',
      0,
      [0, 1, 2].map((partition) => ({ partition, stateEpoch: 1, startOffset: partition })),
    ),
    request(
      'readShareGroupState',
      0,
      [0, 1, 2].map((partition) => ({ partition, leaderEpoch: 0 })),
    ),
    request('readShareGroupState', 0, []),
  ],
  'keys of FindCoordinator': [
    find(
      [
        'a:b:AAAAAAAAAAAAAAAAAAAAZA:0',
        'g:AAAAAAAAAAAAAAAAAAAAZA:-1',
        'g',
        ' :AAAAAAAAAAAAAAAAAAAAZA:0',
        'g:topic:0',
        'g:AAAAAAAAAAAAAAAAAAAAZA:x',
      ],
      {
        omit: ['errorMessage'],
      },
    ),
  ],
}).map(([name, steps]) => ({ name, steps }))

const warmUp = [find(['g:AAAAAAAAAAAAAAAAAAAAZA:0']), summary({}, { until: { path: 'results.0.partitions.0.errorCode', is: 0 } })]

compareWithKafka("the share coordinator's responses match Kafka's", {
  file: join(root, 'test', 'coordinators', 'share', 'kafka-state-responses.json'),
  subjects: { requests: sequences, 'state batches': [1, 2, 3, 4, 5, 6].map(randomWrites) },
  properties: {
    ...properties,
    'share.coordinator.state.topic.num.partitions': 1,
    'share.coordinator.snapshot.update.records.per.snapshot': 2,
  },
  prepare: (port, topicIds) => replay(port, { name: 'warm-up', steps: warmUp }, 'warm-up', topicIds),
})
