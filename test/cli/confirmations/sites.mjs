// The rows for mirroring. The site west has the link `east`.
import { awaitMirrors } from '../../../dist/admin/mirrors/await-mirrors.js'
import { describeMirrors } from '../../../dist/admin/mirrors/describe-mirrors.js'
import { createLink } from '../../../dist/admin/mirrors/links.js'
import { failover } from '../../../dist/admin/mirrors/switch-over.js'
import { deleteTopic } from '../../../dist/admin/topic-changes.js'
import { ask, createTopic, requestMs } from '../../../dist/sim/cluster-requests.js'
import { bootstrapServersOf, startSites } from '../../../dist/sim/scenario/sites.js'
import { apis } from '../../rig/build.mjs'
import { dataOf, placeIn, write } from './simulated.mjs'

const syncMs = 120_000

/** The link selects the topics whose names start with `name`. */
async function linked(name, settings = {}) {
  const { east, west } = await startSites()
  const untilMirror = (topic, isReady) =>
    west.run(
      awaitMirrors(west.admin(), {}, ({ topics }) => {
        const [partition] = topics.find((it) => it.name === topic)?.partitions ?? []
        return partition !== undefined && isReady(partition) ? [] : ['Lagging.']
      }),
      syncMs,
    )
  const addTopic = async (topic) => {
    await createTopic(east, topic, 1)
    await untilMirror(topic, (it) => it.highWatermark === 0)
  }
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: [`${name}.*`], ...settings }))
  const topics = async () => (await west.run(describeMirrors(west.admin()))).topics
  return { east, west, untilMirror, addTopic, topics, following: async () => (await topics()).filter((it) => it.state !== 'stopped') }
}

/** The topic `name` is mirrored, and empty. */
async function mirrored(name, settings) {
  const sites = await linked(name, settings)
  await sites.addTopic(name)
  return sites
}

/** Waits first, because a mirror truncates in the background. */
async function storedIn(site, name) {
  await site.clock.advance(15_000)
  const { log } = [...site.node(1).incarnation.broker.partitions].find((it) => it.topic === name)
  return log.logEndOffset - log.logStartOffset
}

/** The source has deleted them. */
const keptRecords = dataOf([4, 20], async (name) => {
  const { east, west, untilMirror } = await mirrored(name, { keepsDeletedRecords: true })
  let end = 0
  return {
    place: placeIn(west),
    async add(count) {
      await write(east, name, count)
      end += count
      await untilMirror(name, (it) => it.highWatermark === end)
      await ask(east, 1, apis.deleteRecords, { timeoutMs: requestMs, topics: [{ name, partitions: [{ partitionIndex: 0, offset: end }] }] })
      await untilMirror(name, (it) => it.sourceLogStartOffset === end)
    },
    left: () => storedIn(west, name),
  }
})

/** The records of a failed mirror diverge when its source is created again. */
const failedMirror = dataOf([0, 20], async (name) => {
  const { east, west, untilMirror, topics } = await mirrored(name)
  await write(east, name, 20)
  await untilMirror(name, (it) => it.highWatermark === 20)
  const [{ sourceTopicId, version }] = await topics()
  const failure = { update: 'fail', problem: 'unsupported-format', detail: 'The records are intact.', configs: [], epochs: [], gaps: [] }
  const controller = west.controllerPeer(1)
  const request = { link: 'east', topics: [{ name, sourceTopicId, version, ...failure }] }
  await west.run(controller.request(apis.updateMirrorTopics, 0, request, { timeoutMs: requestMs }))
  controller.close()
  await west.clock.advance(1_000)
  return {
    place: placeIn(west),
    async add() {
      await east.run(deleteTopic(east.admin(), { name, id: sourceTopicId }))
      await createTopic(east, name, 1)
    },
    left: () => storedIn(west, name),
  }
})

/** The old source has accepted them after a failover. */
const divergingRecords = dataOf([4, 20], async (name) => {
  const { east, west } = await mirrored(name)
  await west.run(failover(west.admin(), 'east', { fencesSource: false }))
  return {
    place: placeIn(east, '--from', bootstrapServersOf(west).join()),
    add: (count) => write(east, name, count),
    left: () => storedIn(east, name),
  }
})

/** Each topic that follows the source may lack records after a failover. */
const followingTopics = dataOf([1, 2], async (name) => {
  const { west, addTopic, following } = await linked(name)
  let topicCount = 0
  return {
    place: placeIn(west),
    async add(count) {
      for (let at = 0; at < count; at++) await addTopic(`${name}-${++topicCount}`)
    },
    left: async () => (await following()).length,
  }
})

/** The link skips a topic that both sites have, so a promotion leaves its records behind. */
const skippedTopic = dataOf([0, 1], async (name) => {
  const { east, west, following } = await mirrored(name)
  return {
    place: placeIn(west),
    async add() {
      for (const site of [west, east]) await createTopic(site, `${name}-skipped`, 1).then(() => write(site, `${name}-skipped`))
    },
    left: async () => (await following()).length,
  }
})

export const actions = {
  "follow the source's deletions": { data: keptRecords, outcome: 'refuses', command: 'mirror update east --no-keep-deleted-records' },
  'truncate a failed mirror': { data: failedMirror, outcome: 'refuses', command: 'mirror resume east --truncate --discard' },
  'truncate a failed mirror that is not named': {
    data: failedMirror,
    outcome: 'refuses',
    command: 'mirror resume east --truncate --discard --allow-loss=other',
    refusal: /--allow-loss=r\d+ .*No records were deleted/,
    flags: ['--allow-loss=NAME'],
  },
  'fail back': { data: divergingRecords, outcome: 'refuses', command: 'mirror failback west --discard' },
  'fail over': { data: followingTopics, outcome: 'refuses', command: 'mirror failover east' },
  'promote a mirror': {
    data: skippedTopic,
    outcome: 'refuses',
    command: 'mirror promote east',
    refusal: /topic-skipped/,
    flags: ['--yes', '--allow-loss=incomplete:NAME-skipped'],
  },
}
