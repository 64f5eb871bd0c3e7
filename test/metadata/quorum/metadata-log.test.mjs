// @tier integration
// @always stored data
// Kafka's DumpLogSegments, with its metadata decoder, reads the metadata log, indexes and snapshots that an Odradek controller writes.
// Needs Java and Kafka's jars.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { Java } from '../../rig/java.mjs'
import { root, without } from '../../rig/peers.mjs'

const built = process.env.ODRADEK_BUILT ?? join(root, 'dist')
/** @param {string} module */
const load = (module) => import(pathToFileURL(join(built, `${module}.js`)).href)

const metadataVersion = 33
const topicId = 'kBYLVjxSSpyvDvgUvO8PPQ'

async function records() {
  const { newRecord } = await load('metadata/new-record')
  const { encodeRecord } = await load('metadata/record-frame')
  const encode = (type, draft) => encodeRecord(newRecord(type, metadataVersion, draft))
  return [
    encode('featureLevel', { name: 'metadata.version', featureLevel: metadataVersion }),
    encode('topic', { name: 'orders', topicId }),
    encode('config', { resourceType: 2, resourceName: 'orders', name: 'retention.ms', value: '1000' }),
    encode('unregisterController', { controllerId: 7 }),
    encode('noOp', {}),
  ]
}

/** @type {Java | undefined} */
let java
after(() => java?.kill())

/** @param {...string} args */
function dumpLog(...args) {
  java ??= new Java()
  return java.tool('dump-log', ...args)
}

/**
 * Runs one controller on an in-memory disk, with a snapshot after every 100 batches, and returns its files by name. @param {number}
 * snapshots
 */
async function metadataFiles(snapshots) {
  const { QuorumWorld } = await load('sim/quorum-world')
  const world = new QuorumWorld(1, 1)
  const controller = await world.start(1)
  await world.until(() => controller.listener.leading >= 0, 100)
  const values = await records()
  const append = async (count) => {
    for (let i = 0; i < count; i += 1) controller.node.append(controller.listener.leading, values)
    await world.until(() => controller.listener.endOffset === controller.node.logEndOffset, 100)
  }
  await append(100)
  for (let round = 0; round < snapshots; round += 1) {
    let done = false
    void controller.node.writeSnapshot(controller.listener.endOffset, [values.slice(0, 2), values.slice(2)]).then(() => (done = true))
    await world.until(() => done, 100)
    await append(100)
  }
  const directory = '/data/1/__cluster_metadata-0'
  return new Map(controller.disk.list(directory).map((name) => [name, controller.disk.readSmall(`${directory}/${name}`)]))
}

/** @param {Map<string, Buffer>} files @param {(directory: string) => Promise<void>} use */
async function withFiles(files, use) {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-metadata-'))
  const partition = join(directory, '__cluster_metadata-0')
  try {
    mkdirSync(partition)
    for (const [name, content] of files) writeFileSync(join(partition, name), content)
    await use(partition)
  } finally {
    rmSync(directory, { recursive: true })
  }
}

/** @param {string} text @param {RegExp} pattern */
const count = (text, pattern) => text.match(pattern)?.length ?? 0

for (const expected of [
  { snapshots: 1, batches: 201, leaderChanges: 1 },
  { snapshots: 2, batches: 202, leaderChanges: 0 },
]) {
  const what = `the metadata log, indexes and snapshots after ${expected.snapshots} snapshots`
  test(`Kafka's dump-log finds no errors in ${what}`, { skip: without('java') }, async () => {
    const files = await metadataFiles(expected.snapshots)
    await withFiles(files, async (directory) => {
      const paths = (...suffixes) =>
        [...files.keys()].filter((name) => suffixes.some((it) => name.endsWith(it))).map((name) => join(directory, name))
      assert.equal(paths('.checkpoint').length, expected.snapshots)
      const read = await dumpLog('--cluster-metadata-decoder', '--deep-iteration', '--files', paths('.log', '.checkpoint').join(','))
      assert.equal(read.status, 0, read.err)
      assert.equal(count(read.out + read.err, /exception|error|invalid|corrupt|mismatch|isvalid: false/gi), 0)
      assert.equal(count(read.out, /LeaderChange/g), expected.leaderChanges)
      assert.equal(count(read.out, /SnapshotHeader/g), expected.snapshots)
      assert.equal(count(read.out, /SnapshotFooter/g), expected.snapshots)
      assert.equal(
        count(read.out, /"type":"TOPIC_RECORD","version":0,"data":\{"name":"orders","topicId":"kBYLVjxSSpyvDvgUvO8PPQ"\}/g),
        expected.batches,
      )
      assert.equal(count(read.out, /"name":"metadata.version","featureLevel":33/g), expected.batches)
      assert.equal(count(read.out, /"type":"UNREGISTER_CONTROLLER_RECORD","version":0,"data":\{"controllerId":7\}/g), expected.batches)
      const indexes = await dumpLog('--index-sanity-check', '--files', paths('.index', '.timeindex').join(','))
      assert.equal(indexes.status, 0, indexes.err)
      assert.equal(count(indexes.out + indexes.err, /exception|corrupt|mismatch/gi), 0)
    })
  })
}

test('quorum-state is JSON with the fields of version 0', async () => {
  const { odradekChecksum, ...state } = JSON.parse(textOf(await metadataFiles(0), 'quorum-state'))
  assert.ok(Number.isInteger(odradekChecksum))
  assert.deepEqual(Object.keys(state), [
    'clusterId',
    'leaderId',
    'leaderEpoch',
    'votedId',
    'odradekOwnVote',
    'appliedOffset',
    'currentVoters',
    'data_version',
  ])
  assert.deepEqual(
    { ...state, odradekOwnVote: [state.odradekOwnVote.epoch, state.odradekOwnVote.id] },
    {
      clusterId: '',
      leaderId: -1,
      leaderEpoch: 2,
      votedId: -1,
      odradekOwnVote: [1, 1],
      appliedOffset: 0,
      currentVoters: [{ voterId: 1 }],
      data_version: 0,
    },
  )
})

/** @param {Map<string, Buffer>} files @param {string} name */
function textOf(files, name) {
  const content = files.get(name)
  assert.ok(content !== undefined)
  return content.toString()
}
