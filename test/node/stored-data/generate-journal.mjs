// Writes the fixture of unreplayed journals with the build of a release.
//   node test/node/stored-data/generate-journal.mjs DIST_OF_THE_RELEASE FORMAT_VERSION
import assert from 'node:assert/strict'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { writeArchive } from './archive.mjs'
import { capture } from './simulated-storage.mjs'

const [dist, format] = process.argv.slice(2)
assert.ok(Number(format) >= 6, 'Usage: node test/node/stored-data/generate-journal.mjs DIST_OF_THE_RELEASE FORMAT_VERSION')
const { ClusterWorld } = await import(pathToFileURL(resolve(dist, 'sim/cluster-world.js')).href)
const { batchOf, createTopic, produceRaw } = await import(pathToFileURL(resolve(dist, 'sim/cluster-requests.js')).href)

const world = new ClusterWorld(3, 1, { 'odradek.log.journal.bytes': '262144' }, { quorum: 'kraft', startsJournalsAtOnce: true })
await world.startAll()
await createTopic(world, 'orders', 3, { 'flush.messages': '1', 'min.insync.replicas': '2' })
const texts = Array.from({ length: 8 }, (_, at) => `order ${at}`)
for (const text of texts)
  assert.equal((await produceRaw(world, world.leaderOf('orders', 0), { topic: 'orders', partition: 0 }, batchOf(text))).errorCode, 0)
for (const { id, disk } of world.nodes.values()) {
  world.kill(id)
  disk.fileAt(`/data/${id}/orders-0/${'0'.repeat(20)}.log`).dropTail(batchOf(texts[0]).length * 4)
}
writeArchive(Number(format), 'journal', { texts, ...(await capture(world)) })
