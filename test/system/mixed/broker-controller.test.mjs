// @tier integration
// @needs little-cpu
// @seconds 85
// A broker of one program under a controller of the other, with default heartbeat settings. Node 1 is the only controller and also a broker.
// Node 2, the broker under test, has two log directories. The cases of a cluster depend on each other.
import assert from 'node:assert/strict'
import { appendFileSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode } from '../../../dist/protocol/errors.js'
import { buildBatch } from '../../../dist/protocol/records/batch-builder.js'
import { startCluster, until } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { ask } from '../../rig/wire.mjs'

const timeoutMs = 30_000
const patient = { timeoutMs: 60_000, everyMs: 100 }
/** Two of Kafka's heartbeat intervals. */
const idleMs = 4_000

for (const [controllerKind, brokerKind] of [
  ['kafka', 'odradek'],
  ['odradek', 'kafka'],
]) {
  describe(`a broker of ${brokerKind} under a controller of ${controllerKind}`, { skip: without('java') }, () => {
    let cluster, controller, broker
    const logDirs = (dataDir) => ['data-2', 'second-2'].map((name) => join(dataDir, name))

    before(async () => {
      const perNode = async ([first, second], dataDir) => {
        const voters = { 'controller.quorum.voters': `1@127.0.0.1:${first.controllerPort}` }
        const brokerOnly = { 'process.roles': 'broker', listeners: `PLAINTEXT://127.0.0.1:${second.port}` }
        return [voters, { ...voters, ...brokerOnly, 'log.dirs': logDirs(dataDir).join() }]
      }
      cluster = await startCluster({ kinds: [controllerKind, brokerKind], security: 'plaintext', perNode })
      ;[controller, broker] = cluster.nodes
    })
    after(() => cluster?.stop())

    const create = async (name, brokerIds) => {
      const topic = { name, numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds }], configs: [] }
      return (await ask(broker.port, 'createTopics', 7, { topics: [topic], timeoutMs })).topics[0].errorCode
    }
    const reassign = async (name, replicas) => {
      const body = { timeoutMs, topics: [{ name, partitions: [{ partitionIndex: 0, replicas }] }] }
      assert.equal((await ask(broker.port, 'alterPartitionReassignments', 0, body)).responses[0].partitions[0].errorCode, ErrorCode.NONE)
    }
    const stateOf = async (name) => {
      const body = { topics: [{ name }], responsePartitionLimit: 1, cursor: null }
      return (await ask(controller.port, 'describeTopicPartitions', 0, body, timeoutMs)).topics[0].partitions[0]
    }
    const waitFor = (name, what, holds) => until(`${name}: ${what}`, async () => holds(await stateOf(name)), patient)
    const waitForIsr = (name) =>
      waitFor(name, 'both replicas are in sync and online', (it) => it.isrNodes.length === 2 && it.offlineReplicas.length === 0)
    const elect = async (topic) => {
      await ask(broker.port, 'electLeaders', 2, { electionType: 0, topicPartitions: [{ topic, partitions: [0] }], timeoutMs })
      await waitFor(topic, 'broker 2 leads', (it) => it.leaderId === 2)
    }
    /** Resolves with the record's offset. */
    const produce = async (name) => {
      const partitionData = [{ index: 0, records: buildBatch({ timestamp: Date.now() }, [{ value: Buffer.from('v') }]) }]
      const body = { transactionalId: null, acks: -1, timeoutMs, topicData: [{ name, partitionData }] }
      const send = async () => {
        const leader = await cluster.leaderOf(name)
        const [result] = (await ask(leader.port, 'produce', 9, body)).responses[0].partitionResponses
        return result.errorCode === ErrorCode.NONE && result
      }
      return (await until(`${name} accepts a record`, send, patient)).baseOffset
    }
    const stop = async (signal) => {
      cluster.signal(broker, signal)
      await broker.waitDown(timeoutMs)
    }

    test('forwarded requests return results and errors, and an idle broker stays unfenced', async () => {
      assert.deepEqual([await create('t', [2, 1]), await create('t', [2, 1])], [ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS])
      assert.equal(await produce('t'), 0)
      await sleep(idleMs)
      const { leaderId, leaderEpoch } = await stateOf('t')
      assert.deepEqual([leaderId, leaderEpoch], [2, 0])
    })

    test('the brokers hand out producer ids from different blocks', async () => {
      const blockOf = async ({ port }) => {
        const init = async () => {
          const response = await ask(port, 'initProducerId', 2, { transactionalId: null, transactionTimeoutMs: timeoutMs })
          return response.errorCode === ErrorCode.NONE && response
        }
        return Math.floor((await until('a producer id is available', init, patient)).producerId / 1000)
      }
      const first = await blockOf(broker)
      assert.equal(await blockOf(controller), first + 1)
    })

    test('the broker expands the ISR of a partition that it leads', async () => {
      assert.equal(await create('grown', [2]), ErrorCode.NONE)
      assert.equal(await produce('grown'), 0)
      await reassign('grown', [2, 1])
      await waitForIsr('grown')
    })

    test('a second process cannot register with the id of the running broker', async () => {
      const id = 'BBBBBBBBBBBBBBBBBBBBBQ'
      const body = { brokerId: 2, clusterId: cluster.clusterId, incarnationId: id, listeners: [], features: [], rack: null, logDirs: [id] }
      const { errorCode } = await ask(controller.controllerPort, 'brokerRegistration', 4, body, timeoutMs)
      assert.equal(errorCode, ErrorCode.DUPLICATE_BROKER_REGISTRATION)
    })

    test('a controlled shutdown moves leadership, and a clean restart leads from the ELR without an unclean election', async () => {
      assert.equal(await create('sole', [2]), ErrorCode.NONE)
      assert.equal(await produce('sole'), 0)
      await stop('SIGTERM')
      // A session that merely expired would leave broker 2 the leader for seconds under Kafka.
      const { leaderId, eligibleLeaderReplicas } = await stateOf('t')
      assert.deepEqual([leaderId, eligibleLeaderReplicas], [1, [2]])
      await broker.restart()
      await waitForIsr('t')
      assert.deepEqual([await produce('t'), await produce('sole')], [1, 1])
      assert.doesNotMatch(readFileSync(controller.logFile, 'utf8'), /unclean (leader )?election/i)
    })

    test('after kill -9 and the replacement of a disk, the broker registers again, catches up and can lead', async () => {
      await elect('t')
      await waitForIsr('grown')
      await stop('SIGKILL')
      // The two directories hold the three replicas between them, so at least one of `t` and `grown` is on the second.
      rmSync(logDirs(cluster.dataDir)[1], { recursive: true })
      await broker.format('--ignore-formatted')
      await broker.restart()
      await waitFor('t', 'broker 1 has taken over', (it) => it.leaderId === 1)
      for (const name of ['t', 'grown']) {
        await waitForIsr(name)
        await elect(name)
      }
      assert.deepEqual([await produce('t'), await produce('grown')], [2, 1])
    })

    if (brokerKind !== 'odradek') return

    test('a paused broker is fenced, and is unfenced after it resumes', async () => {
      cluster.signal(broker, 'SIGSTOP')
      await waitFor('t', 'broker 1 has taken over', (it) => it.leaderId === 1)
      cluster.signal(broker, 'SIGCONT')
      await waitForIsr('t')
      assert.equal(await produce('t'), 3)
    })

    test('a leader with a full disk gives up its partition once another replica is in sync', async () => {
      assert.equal(await create('full', [2]), ErrorCode.NONE)
      assert.equal(await produce('full'), 0)
      await stop('SIGTERM')
      appendFileSync(broker.file, `odradek.log.dir.low.space.bytes=${2 ** 50}\n`)
      await broker.restart()
      await waitFor('full', 'broker 2 leads again', (it) => it.leaderId === 2)
      await reassign('full', [2, 1])
      await waitFor('full', 'broker 1 leads, and no replica is offline', (it) => it.leaderId === 1 && it.offlineReplicas.length === 0)
      assert.deepEqual((await stateOf('full')).isrNodes, [1])
    })
  })
}
