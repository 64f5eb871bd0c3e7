// The rows for resource files, schemas, backups and restores.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { pathToFileURL } from 'node:url'
import { readStoreConfig } from '../../../dist/cli/cluster/store-config.js'
import { dataKey, partitionFolder } from '../../../dist/log/remote/object-names.js'
import { uploadSegment } from '../../../dist/log/remote/segment-objects.js'
import { encodeTopicObject, topicFolder, topicObjectKey } from '../../../dist/log/remote/topic-object.js'
import { openBackupStore } from '../../../dist/node/object-store/open.js'
import { buildBatch } from '../../rig/build.mjs'
import { runCli } from '../../rig/cli.mjs'
import { admin, cli, directory } from './cluster.mjs'
import { stored, topic } from './topics.mjs'

const pathOf = (name) => join(directory, name)
const writeJson = (name, content) => writeFileSync(pathOf(`${name}.json`), JSON.stringify(content))
const absent = (...names) => ({ topics: Object.fromEntries(names.map((it) => [it, { absent: true }])) })

/** The plan shows no loss, because the topic is still empty. */
const declaredTopic = {
  ...topic,
  counts: [0, 20],
  async create(name) {
    await topic.create(name)
    writeJson(name, absent(name))
  },
}

/** The Job asks only about a loss, so its file also deletes the record of NAME-named. */
const chartTopic = {
  ...declaredTopic,
  async create(name) {
    for (const it of [name, `${name}-named`]) await topic.create(it)
    await topic.add(`${name}-named`, 1)
    writeJson(name, absent(name, `${name}-named`))
    writeJson(`${name}-values`, { topics: [], users: [] })
  },
}

let schemaCount = 0
const subject = (...listFlags) => ({
  counts: [1, 2],
  create: (name) => cli.ok(`schema compatibility ${name} --set NONE`),
  async add(name, count) {
    for (let at = 0; at < count; at++)
      await cli.ok(`schema register ${name} - --type AVRO`, { input: JSON.stringify({ type: 'fixed', name: 'f', size: ++schemaCount }) })
  },
  async left(name) {
    const isListed = (await cli.json(['schema', 'list', ...listFlags])).some((it) => it.subject === name)
    return isListed ? (await cli.json(['schema', 'list', name, ...listFlags])).length : 0
  },
})

/** The newest backup is kept, and does not count. */
const backups = {
  counts: [1, 2],
  async create(name) {
    await topic.create(name)
    await backups.add(name, 1)
  },
  async add(name, count) {
    for (let at = 0; at < count; at++) {
      await topic.add(name, 1)
      await cli.ok(['backup', 'create', name, '--to', pathOf(name)])
    }
  },
  left: async (name) => JSON.parse((await runCli(['backup', 'list', '--from', pathOf(name), '-o', 'json'])).stdout).backups.length - 1,
  placeOf: () => ({ start: runCli }),
}

/** Another topic takes the name that the restore needs. */
const takenName = (create) => ({
  counts: [0, 20],
  create,
  async add(name, count) {
    await topic.create(name)
    await topic.add(name, count)
  },
  left: stored,
})

async function backUpAndDelete(name) {
  await topic.create(name)
  await topic.add(name, 1)
  await cli.ok(['backup', 'create', name, '--to', pathOf(name)])
  await admin.deleteTopic(name)
}

const segmentFiles = new Map()

/** Writes the remote store of a lost cluster, with two segments of one record. */
async function uploadTopic(name) {
  mkdirSync(pathOf(name))
  const store = await openBackupStore(readStoreConfig({ from: pathToFileURL(pathOf(name)).href }, {}, () => {}))
  const topicId = 'AAAAAAAAAAAAAAAAAAAAEA'
  const folder = topicFolder('lost', { topic: name, topicId })
  const described = { name, topicId, partitionCount: 1, replicationFactor: 1, writtenAt: 1, configs: [], groupOffsets: [] }
  await store.put(topicObjectKey(folder), encodeTopicObject(described))
  for (const offset of [1, 0]) {
    const bytes = buildBatch({ baseOffset: offset, leaderEpoch: 0, timestamp: Date.now() }, [{ value: Buffer.from('x') }])
    const segment = await uploadSegment(store, {
      folder: partitionFolder(folder, 0),
      startOffset: offset,
      endOffset: offset + 1,
      uploaderEpoch: 0,
      id: topicId,
      epochs: [{ epoch: 0, startOffset: 0 }],
      aborted: [],
      producerSnapshot: Buffer.alloc(1),
      data: { sizeBytes: bytes.length, chunks: () => Readable.from([bytes]) },
    })
    segmentFiles.set(name, { path: join(pathOf(name), dataKey(segment)), sizeBytes: bytes.length })
  }
  store.close()
}

/** An intact copy of the corrupt segment can be put back until the restore has skipped it. */
const corruptSegment = {
  counts: [0, 1],
  create: uploadTopic,
  add: (name) => writeFileSync(segmentFiles.get(name).path, Buffer.alloc(segmentFiles.get(name).sizeBytes)),
  async left(name) {
    const { topics } = await cli.json(['tiering', 'restore', '--from', pathOf(name), '--dry-run'])
    return topics.filter((it) => it.state === 'new' || it.state === 'interrupted').length
  },
}

const file = pathOf('NAME')
const newVersion = /has got a new version/

export const actions = {
  'apply a resource file': {
    data: declaredTopic,
    outcome: 'refuses',
    command: `apply -f ${file}.json`,
    refusal: /The plan did not show that/,
    flags: ['--yes', '--allow-loss=NAME'],
    async method(name, { dryRun, bound }) {
      const { changes } = await admin.apply(pathOf(`${name}.json`), { dryRun, allowLoss: bound })
      return changes.filter((it) => it.loss?.records > 0).map((it) => it.name)
    },
  },
  "apply the chart's resource file": {
    data: chartTopic,
    outcome: 'refuses',
    command: `kubernetes apply --values ${file}-values.json --file ${file}.json --pods 1 --default-replication-factor 1 --wait 30s --allow-loss=NAME-named`,
    refusal: /The plan did not show that/,
    flags: ['--yes', '--allow-loss=NAME'],
  },
  'delete a subject for good': {
    data: subject('--deleted'),
    outcome: 'refuses',
    command: 'schema delete NAME --permanent',
    refusal: newVersion,
  },
  // Its records stay readable, so a script needs no flag.
  'soft-delete a subject': { data: subject(), outcome: 'refuses', command: 'schema delete NAME', refusal: newVersion, flags: [] },
  'prune backups': { data: backups, outcome: 'spares', command: `backup prune --from ${file} --keep-last 1` },
  'restore a backup over a topic': {
    data: takenName(backUpAndDelete),
    outcome: 'keeps',
    command: `backup restore NAME --from ${file}`,
    refusal: /exist/,
  },
  'restore tiered storage over a topic': {
    data: takenName(uploadTopic),
    outcome: 'keeps',
    command: `tiering restore --from ${file}`,
    refusal: /exist/,
  },
  'restore tiered storage without a corrupt segment': {
    data: corruptSegment,
    outcome: 'refuses',
    command: `tiering restore --from ${file}`,
    refusal: /missing or corrupt/,
    flags: ['--yes', '--allow-loss=incomplete:NAME'],
  },
}
