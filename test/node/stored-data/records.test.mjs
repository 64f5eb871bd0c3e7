// @tier integration
// @needs only-cpu
// This build's compression and validation libraries read the batches and the JSON Schemas of format version 8.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { apis, load } from '../../rig/build.mjs'
import { readArchive } from './archive.mjs'
import { stateSettings } from './cluster-state.mjs'
import { acceptedBy, compressedTopics, drafts, firstTimestamp, values } from './records.mjs'
import { openRegistry } from './schemas.mjs'
import { startOnDisks } from './stored-cluster.mjs'

const { ask, fetchRaw, textsOf } = await load('sim/cluster-requests.js')

// Both quorums store the same records.
const stored = readArchive(8, 'kraft').state
let world, registry

before(async () => {
  world = await startOnDisks(stored, stateSettings, { quorum: 'kraft' })
  registry = await openRegistry(load, world)
})
after(() => registry?.close())

for (const topic of Object.keys(compressedTopics))
  test(`the batch of ${topic} is decompressed, and the broker finds a timestamp inside it`, async () => {
    const { leader, topicId } = world.partition(topic, 0)
    assert.ok(world.bytesOf(leader, topic, 0).length < values.join('').length / 2, 'the stored batch is compressed')
    assert.deepEqual(textsOf((await fetchRaw(world, leader, topicId, 0, 0)).records), values)
    const partitions = [{ partitionIndex: 0, timestamp: firstTimestamp + 1 }]
    const { topics } = await ask(world, leader, apis.listOffsets, { replicaId: -1, topics: [{ name: topic, partitions }] })
    assert.equal(topics[0].partitions[0].offset, 1)
  })

for (const subject of Object.keys(drafts))
  test(`the JSON Schema ${subject} accepts the same records as in the release, and decodes the stored ones`, async () => {
    const texts = stored.acceptedRecords[subject]
    assert.deepEqual(
      (await acceptedBy(registry, subject)).map((it) => it.text),
      texts,
    )
    assert.deepEqual(
      await registry.decode(subject),
      texts.map((it) => JSON.parse(it)),
    )
  })
