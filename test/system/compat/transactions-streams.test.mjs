// @tier integration, full
// @always lost records
// @zookeeper full
// @needs little-cpu
// @seconds 40
// Kafka Streams applications with exactly_once_v2 (test/rig/java/streams) keep exact counts while brokers are killed with SIGKILL. One uses the
// classic protocol, and one a streams group, which kafka-streams-groups then manages. ODRADEK_KILLS is the number of kills. They rotate
// between the streams group's coordinator, a transaction coordinator and a partition leader.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { startCluster, temporaryDirectory, until } from '../../rig/cluster.mjs'
import { CommandProcess } from '../../rig/command-process.mjs'
import { Java, streamsProgram } from '../../rig/java.mjs'
import { without } from '../../rig/peers.mjs'
import { createTopics, quickTransactions } from '../../rig/transaction-scenario.mjs'
import { ask } from '../../rig/wire.mjs'

const kills = Number(process.env.ODRADEK_KILLS ?? 2)
const wait = { timeoutMs: 120_000, everyMs: 100 }
const total = (counts) => Object.values(counts).reduce((sum, count) => sum + count, 0)
/** Also the application ids. */
const protocols = ['streams', 'classic']
const topics = [...protocols.flatMap((id) => [`${id}-counts-changelog`, `${id}-output`, `${id}-counts-repartition`]), 'lines']
const properties = {
  ...quickTransactions,
  'group.streams.min.heartbeat.interval.ms': 200,
  'group.streams.heartbeat.interval.ms': 200,
  'group.streams.initial.rebalance.delay.ms': 0,
  'group.streams.assignment.interval.ms': 100,
}

describe('Kafka Streams', { skip: without('java', 'streams') }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  /** @type {CommandProcess} */
  let wordCount
  /** @type {Java} */
  let java

  before(async () => {
    java = new Java()
    cluster = await startCluster({ properties })
    await createTopics(cluster, 'lines', ...protocols.map((id) => `${id}-output`))
    const args = [cluster.bootstrap, 'lines', temporaryDirectory('streams'), ...protocols]
    wordCount = new CommandProcess([...streamsProgram('odradek.streams.WordCount'), ...args])
  })
  after(async () => {
    await wordCount?.kill()
    await java?.stop()
    await cluster?.stop()
  })

  /** Waits until the counts of every application satisfy `isReached`. Fails as soon as an application does. */
  async function waitFor(what, isReached) {
    const hasFailed = ({ errors, applications }) => errors.length > 0 || applications.some(({ states }) => states.join().includes('ERROR'))
    const isDone = (status) => hasFailed(status) || status.applications.every(({ counted }) => isReached(counted))
    const probe = () => wordCount.run('status').then((it) => isDone(it) && it)
    const status = await until(what, probe, wait).catch((error) => assert.fail(`${error.message}\n${wordCount.stderr}`))
    assert.ok(!hasFailed(status), `${JSON.stringify(status.applications)}\n${status.errors.slice(0, 10).join('\n')}\n${wordCount.stderr}`)
  }

  /** Waits until the outputs cover more than the input so far, which takes new commits. */
  async function catchUp(when) {
    const sent = total((await wordCount.run('status')).sent)
    await waitFor(`the applications catch up ${when}`, (counted) => total(counted) > sent)
  }

  /** The coordinator of an open transaction. */
  function busyCoordinator() {
    const body = { stateFilters: ['Ongoing'], producerIdFilters: [] }
    return until('a transaction is open', async () => {
      for (const node of cluster.nodes) if ((await ask(node.port, 'listTransactions', 0, body)).transactionStates.length > 0) return node
      return false
    })
  }

  function groupCoordinator() {
    return until('the streams group has a coordinator', async () => {
      const { coordinators } = await cluster.ask('findCoordinator', 4, { coordinatorKeys: ['streams'] })
      return coordinators[0].errorCode === 0 && cluster.node(coordinators[0].nodeId)
    })
  }

  /** Waits until the streams group is in this state, with this many members. */
  function waitForGroup(state, members) {
    const probe = async () => {
      const [group] = (await ask((await groupCoordinator()).port, 'streamsGroupDescribe', 0, { groupIds: ['streams'] })).groups
      return group.groupState === state && group.members.length === members && group
    }
    return until(`the streams group is ${state} with ${members} members`, probe, wait)
  }

  /** Runs kafka-streams-groups, and returns its output with single spaces. */
  async function tool(...args) {
    const { status, out, err } = await java.tool('streams-groups', '--bootstrap-server', cluster.bootstrap, ...args)
    assert.equal(status, 0, `${args.join(' ')}\n${out}\n${err}`)
    return out.replaceAll(/ +/g, ' ')
  }

  test('each word is counted exactly once while brokers are killed', async () => {
    await catchUp('after their start')
    const { groupEpoch } = await waitForGroup('Stable', 2)
    const configs = [{ name: 'streams.num.standby.replicas', configOperation: 0, value: '1' }]
    await cluster.ask('incrementalAlterConfigs', 1, {
      resources: [{ resourceType: 32, resourceName: 'streams', configs }],
      validateOnly: false,
    })
    const rebalanced = () => waitForGroup('Stable', 2).then((group) => group.groupEpoch > groupEpoch && group)
    const { members } = await until('the running group applies its new setting', rebalanced, wait)
    const count = (role) => members.flatMap(({ assignment }) => assignment[role].flatMap(({ partitions }) => partitions)).length
    assert.deepEqual([count('activeTasks'), count('standbyTasks')], [6, 3])

    const victims = [groupCoordinator, busyCoordinator, (round) => cluster.leaderOf(topics[round % topics.length], round % 3)]
    for (let kill = 0; kill < kills; kill++) {
      const victim = await victims[kill % victims.length](Math.floor(kill / victims.length))
      victim.kill('SIGKILL')
      await victim.waitDown()
      await catchUp(`without node ${victim.id}`)
      await victim.restart()
      await cluster.waitInSync(...topics, '__transaction_state', '__consumer_offsets')
    }
    await catchUp('after the last restart')
  })

  test('kafka-streams-groups lists and describes the running group', async () => {
    await waitForGroup('Stable', 2)
    assert.equal((await tool('--list')).trim(), 'streams')
    assert.match(await tool('--describe', '--group', 'streams', '--state'), /^streams .* Stable 2/m)
    const members = await tool('--describe', '--group', 'streams', '--members')
    assert.equal(members.match(/ACTIVE: .*STANDBY: /g)?.length, 2, members)
    assert.match(await tool('--describe', '--group', 'streams', '--offsets'), /^streams streams-counts-repartition 2 \d+/m)
  })

  test('a static member keeps its tasks during a restart', async () => {
    const instance = { protocol: 'streams', instance: 1 }
    const staticMember = ({ members }) => members.find(({ instanceId }) => instanceId !== null)
    const tasksByInstance = ({ members }) => new Map(members.map(({ instanceId, assignment }) => [instanceId, assignment]))
    const running = await waitForGroup('Stable', 2)

    await wordCount.run('stop', instance)
    const stopped = await waitForGroup('Reconciling', 2)
    assert.deepEqual([staticMember(stopped).memberEpoch, stopped.groupEpoch], [-2, running.groupEpoch])

    await wordCount.run('start', instance)
    const restarted = await waitForGroup('Stable', 2)
    assert.notEqual(staticMember(restarted).memberId, staticMember(running).memberId)
    assert.deepEqual(tasksByInstance(restarted), tasksByInstance(running))
    await catchUp('after the restart of the static member')
  })

  test('the counts stay exact when an instance leaves and its standbys take over', async (t) => {
    await wordCount.run('close', { protocol: 'streams', instance: 0 })
    await waitForGroup('Stable', 1)
    await catchUp('with one instance')
    const { sent } = await wordCount.run('stopInput')
    await waitFor('the counts equal the input', (counted) => isDeepStrictEqual(counted, sent))
    t.diagnostic(`${total(sent)} words, ${kills} kills`)
  })

  test('kafka-streams-groups resets offsets, and deletes the group with its internal topics', async () => {
    const refused = await java.tool('streams-groups', '--bootstrap-server', cluster.bootstrap, '--delete', '--group', 'streams')
    assert.match(refused.out + refused.err, /not EMPTY|not empty/)
    await wordCount.run('close', { protocol: 'streams', instance: 1 })
    await waitForGroup('Empty', 0)

    const offsets = async () => {
      const groups = [{ groupId: 'streams', topics: [{ name: 'lines', partitionIndexes: [0, 1, 2] }] }]
      const response = await ask((await groupCoordinator()).port, 'offsetFetch', 9, { groups })
      return response.groups[0].topics[0].partitions.map(({ committedOffset }) => Number(committedOffset))
    }
    await tool('--reset-offsets', '--group', 'streams', '--input-topic', 'lines', '--to-offset', '1', '--execute')
    assert.deepEqual(await offsets(), [1, 1, 1])

    assert.match(await tool('--delete', '--group', 'streams', '--delete-all-internal-topics'), /was successful/)
    assert.equal((await tool('--list')).trim(), '')
    assert.deepEqual(await offsets(), [-1, -1, -1])
    await until('the internal topics are deleted', async () => {
      const { topics: left } = await cluster.ask('metadata', 12, { topics: null })
      return !left.some(({ name }) => name.startsWith('streams-counts-'))
    })
  })
})
