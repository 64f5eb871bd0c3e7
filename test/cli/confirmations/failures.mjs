// The rows for the commands that follow the loss of a broker, a disk or the metadata.
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { recoverMetadata } from '../../../dist/admin/metadata-recovery.js'
import { discardRemoteHistories } from '../../../dist/admin/remote-history.js'
import { listSetAside } from '../../../dist/admin/set-aside/list.js'
import { createTopic, deleteTopic } from '../../../dist/admin/topic-changes.js'
import { readCluster, writeCluster } from '../../../dist/cli/deploy/cluster-directory.js'
import { init } from '../../../dist/cli/deploy/init.js'
import { conflictKey, partitionFolder } from '../../../dist/log/remote/object-names.js'
import { topicFolder } from '../../../dist/log/remote/topic-object.js'
import { ask } from '../../../dist/sim/cluster-requests.js'
import { ClusterWorld } from '../../../dist/sim/cluster-world.js'
import { imageOf, restoreImage } from '../../../dist/sim/disk-image.js'
import { Sites } from '../../../dist/sim/scenario/sites.js'
import { apis } from '../../rig/build.mjs'
import { directory } from './cluster.mjs'
import { dataOf, placeIn, write } from './simulated.mjs'

const stepMs = 60_000

async function start(nodes, properties, options) {
  const world = new ClusterWorld(nodes, 1, properties, { quorum: 'kraft', controllers: 1, ...options })
  await world.startAll()
  return world
}

async function createOn(world, name, assignment, configs = [{ name: 'min.insync.replicas', value: '1' }]) {
  await world.run(createTopic(world.admin(), { name, assignment, configs }))
  await world.clock.advance(200)
}

const untilIsr = (world, topic, ids) => world.until(() => world.partition(topic, 0).isr.toSorted().join() === ids.join(), stepMs)
const offlineCount = (world) => [...world.image().topics.all()].flatMap((it) => it.partitions).filter((it) => it.leader < 0).length

/** Broker 4 misses the records, and then the only other replica dies. */
async function loseLeader(world, topic, leader, records) {
  await world.stop(4)
  await untilIsr(world, topic, [leader])
  await world.clock.advance(200)
  await write(world, topic, records)
  await world.clock.advance(200)
  world.kill(leader)
  world.start(4)
  await world.until(() => world.leaderOf(topic, 0) === -1 && world.node(4).incarnation.started, stepMs)
  await world.until(() => !world.node(1).incarnation.broker.status().isIsolated, stepMs)
}

const offlinePartitions = dataOf([1, 2], async (name) => {
  const world = await start(4)
  const leaders = [2, 3]
  return {
    place: placeIn(world),
    async add(count) {
      const leader = leaders.shift()
      await createOn(world, `${name}-${leader}`, Array(count).fill([leader, 4]))
      await loseLeader(world, `${name}-${leader}`, leader, 1)
    },
    left: () => offlineCount(world),
  }
})

const setAsideRecords = dataOf([4, 20], async (name) => {
  const world = await start(4)
  await createOn(world, name, [[2, 4]])
  return {
    place: placeIn(world),
    async add(count) {
      await loseLeader(world, name, 2, count)
      await ask(world, 1, apis.electLeaders, { electionType: 1, topicPartitions: [{ topic: name, partitions: [0] }], timeoutMs: 5_000 })
      await world.until(() => world.leaderOf(name, 0) === 4, stepMs)
      world.start(2)
      await untilIsr(world, name, [2, 4])
    },
    left: async () => (await world.run(listSetAside(world.admin()))).entries.reduce((sum, it) => sum + it.endOffset - it.startOffset, 0),
  }
})

/** Node 3 is dead. Its disk has the last copy of a partition once the other replica has died too. */
const lastCopies = dataOf([1, 2], async (name) => {
  const out = join(directory, name)
  const flags = { hosts: ['h1', 'h2', 'h3'], out, port: 9092, controllerPort: 9093, internalPort: 9094, httpPort: 9644, dataDir: '/data' }
  init({ stdout: new PassThrough(), stderr: new PassThrough() }, { ...flags, set: [] }, import.meta.filename)
  const { description, tls } = readCluster(out)
  // This name gives a cluster id of 22 characters, which the directory requires.
  const world = new Sites().add('fourteen-chars', { nodes: 5, properties: description.settings, quorum: 'kraft', controllers: 3 })
  await world.startAll()
  writeCluster(out, { tls, description: { ...description, clusterId: world.clusterId } })
  await createOn(world, name, [
    [4, 3],
    [5, 3],
    [5, 3],
  ])
  world.kill(3)
  await untilIsr(world, name, [4])
  const others = [4, 5]
  return {
    place: placeIn(world, '--cluster', out),
    async add(count) {
      const expected = offlineCount(world) + count
      world.kill(others.shift())
      await world.until(() => offlineCount(world) === expected, stepMs)
      await world.clock.advance(1_000)
    },
    left: () => (readCluster(out).description.nodes.some((it) => it.replaced?.id === 3) ? 0 : offlineCount(world)),
  }
})

/** The metadata is restored from a backup. Broker 3 then returns with the log of another topic of the same name. */
const rivalTopic = dataOf([0, 1], async (name) => {
  const world = await start(3, {}, { hasSeparateRoles: true })
  const { disk, config } = world.node(1)
  const fill = async (topic, broker) => {
    await createOn(world, topic, [[broker]])
    await write(world, topic)
    await world.clock.advance(2_000)
  }
  await fill(name, 2)
  const backup = imageOf(disk, config.metadataLogDir)
  // Broker 2 misses the deletion, so both topics of the name have records.
  world.kill(2)
  await world.run(deleteTopic(world.admin(), { name, id: world.image().topics.byName(name).id }), stepMs)
  await fill('late', 3)
  const [logDir] = world.node(3).config.logDirs
  const withoutLog = imageOf(world.node(3).disk, logDir)
  await fill(name, 3)
  for (const id of [1, 3]) world.kill(id)
  const withLog = imageOf(world.node(3).disk, logDir)
  restoreImage(world.node(3).disk, logDir, withoutLog)
  restoreImage(disk, config.metadataLogDir, backup)
  for (const id of [1, 2, 3]) world.start(id)
  await world.clock.advance(15_000)
  return {
    place: placeIn(world),
    async add() {
      world.kill(3)
      restoreImage(world.node(3).disk, logDir, withLog)
      world.start(3)
      await world.clock.advance(15_000)
    },
    async left() {
      const { topics } = await world.run(recoverMetadata(world.admin(), { excludedBrokers: [], dryRun: true }))
      return topics.filter((it) => it.change === 'set-aside').length
    },
  }
})

/** `protect` runs after each upload, and exempts the uploaded records from retention. */
const remoteRecords = (protect) =>
  dataOf([4, 20], async (name) => {
    const world = await start(1, {
      'remote.log.storage.system.enable': 'true',
      'odradek.remote.storage.url': 'file:///bucket',
      'remote.log.manager.task.interval.ms': '200',
    })
    const configs = { 'remote.storage.enable': 'true', 'odradek.remote.recovery.enable': 'false', 'retention.ms': '-1' }
    await createOn(
      world,
      name,
      [[1]],
      Object.entries(configs).map(([key, value]) => ({ name: key, value })),
    )
    const manifests = () => world.bucket.keys().filter((it) => it.endsWith('manifest'))
    return {
      place: placeIn(world),
      async add(count) {
        const uploaded = manifests().length
        await write(world, name, count)
        const { log } = [...world.node(1).incarnation.broker.partitions].find((it) => it.topic === name)
        log.roll(world.clock.wall())
        await world.until(() => manifests().length > uploaded, stepMs)
        await protect(world, name)
      },
      async left() {
        const { names, records } = await world.run(discardRemoteHistories(world.admin(), { topic: name, validateOnly: true }))
        return names.length === 0 ? 0 : records
      },
    }
  })

async function loseDisk(world, name) {
  await world.stop(1)
  world.node(1).disk.removeTree(`/data/1/${name}-0`)
  await world.startAll()
  await world.clock.advance(5_000)
}

function markConflict(world, name) {
  const folder = topicFolder(world.clusterId, { topic: name, topicId: world.image().topics.byName(name).id })
  return world.run(world.bucket.open().put(conflictKey(partitionFolder(folder, 0)), Buffer.alloc(0)))
}

export const actions = {
  'elect unclean leaders': { data: offlinePartitions, outcome: 'spares', command: 'cluster leader elect --unclean' },
  'discard set-aside records': { data: setAsideRecords, outcome: 'spares', command: 'cluster set-aside discard NAME' },
  'replace a dead node': { data: lastCopies, outcome: 'refuses', command: 'node join h4 --replace 3 --down-for 1s --no-wait' },
  'recover the metadata': { data: rivalTopic, outcome: 'refuses', command: 'recover metadata' },
  'recover the metadata with a topic that is not named': {
    data: rivalTopic,
    outcome: 'refuses',
    command: 'recover metadata --allow-loss=unknown:topics',
    refusal: /not name: r\d+\. .*Nothing was changed/,
    flags: ['--yes', '--allow-loss=NAME'],
  },
  'discard a remote history': {
    data: remoteRecords(loseDisk),
    outcome: 'refuses',
    command: 'tiering discard NAME',
    refusal: /have changed meanwhile/,
  },
  'discard the records that a copy of the cluster shares': {
    data: remoteRecords(markConflict),
    outcome: 'refuses',
    command: 'tiering discard NAME',
  },
}
