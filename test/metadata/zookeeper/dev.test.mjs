// @tier integration
// @seconds 50
// `odradek dev` in ZooKeeper mode, with a managed ensemble and with an existing one. Startup errors must name a cause and a remedy.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { DevProcess, freeDevPort, processesOf } from '../../cli/dev-process.mjs'
import { freePorts, removeDirectory, temporaryDirectory, until } from '../../rig/processes.mjs'
import { ask } from '../../rig/wire.mjs'
import { ports, startEnsemble, withoutZooKeeper, ZooKeeperClient } from './ensemble.mjs'

const readyWithinMs = 180_000
const timeout = 600_000
const directory = temporaryDirectory('dev-zookeeper')
after(() => removeDirectory(directory))

/** @param {number} port @param {string} name */
async function createTopic(port, name) {
  const created = await ask(port, 'createTopics', 7, { topics: [{ name, numPartitions: 2, replicationFactor: -1 }], timeoutMs: 30_000 })
  assert.equal(created.topics[0].errorCode, 0)
}
const topicNames = async (/** @type {number} */ port) => (await ask(port, 'metadata', 12, { topics: null })).topics.map(({ name }) => name)

/** @param {InstanceType<typeof DevProcess>} it */
async function stop(it, /** @type {NodeJS.Signals} */ signal = 'SIGTERM') {
  it.child.kill(signal)
  await it.waitForOutput(/all nodes are down/)
  assert.equal((await it.ended).code, 0)
}

/** @param {string[]} args @param {number} status @param {RegExp} pattern @param {NodeJS.ProcessEnv} [env] */
async function assertRefused(args, status, pattern, env = {}) {
  const it = DevProcess.odradek(['dev', ...args], { env })
  const { code } = await it.ended
  assert.match(it.errors + it.output, pattern)
  assert.equal(code, status)
  assert.doesNotMatch(it.errors + it.output, /\n\s+at /, 'the error has no stack trace')
}

describe('a managed ensemble', { skip: withoutZooKeeper(), timeout }, () => {
  test('starts before the nodes, keeps the metadata across restarts, and stops with the cluster even after SIGKILL', async () => {
    const data = join(directory, 'own')
    const port = await freeDevPort()
    const args = ['dev', '--data', data, '--port', String(port), '--with-zookeeper']
    const first = DevProcess.odradek(args)
    await first.waitForOutput(/starting 3 ZooKeeper servers/)
    await first.waitForOutput(/Ready in/, readyWithinMs)
    await first.waitForOutput(new RegExp(`zkCli\\.sh -server 127\\.0\\.0\\.1:${port + 1050},127`))
    await createTopic(port, 'kept')
    assert.equal(processesOf(join(data, 'zookeeper', 'server-')).length, 3)
    first.child.kill('SIGKILL')
    await until('all processes have exited', () => processesOf(data).length === 0, { timeoutMs: 60_000 })

    const second = DevProcess.odradek(args)
    await second.waitForOutput(/Send SIGINT or SIGTERM/, readyWithinMs)
    assert.deepEqual(await topicNames(port), ['kept'])
    const server = processesOf(join(data, 'zookeeper', 'server-2'))[0]
    assert.ok(server !== undefined)
    process.kill(server.pid, 'SIGKILL')
    await second.waitForOutput(/ZooKeeper server 2 exited unexpectedly; see .*server-2.out\.log/)
    await createTopic(port, 'with-two-servers')
    await stop(second, 'SIGINT')
    assert.deepEqual(processesOf(data), [])
    await assertRefused(['--data', data, '--port', String(port)], 70, /uses --with-zookeeper, not a KRaft quorum/)
  })

  test("works with one server and one in-memory node; SIGTERM during ZooKeeper's startup leaves no process behind", async () => {
    const args = ['dev', '--memory', '--nodes', '1', '--port', String(await freeDevPort()), '--with-zookeeper', '1']
    const it = DevProcess.odradek(args)
    const pid = await it.waitForOutput(/Send SIGINT or SIGTERM/, readyWithinMs).then(() => it.child.pid)
    assert.ok(pid !== undefined)
    await stop(it)
    const data = join(directory, 'stopped')
    const early = DevProcess.odradek(['dev', '--data', data, '--port', String(await freeDevPort()), '--with-zookeeper', '1'])
    await early.waitForOutput(/starting 1 ZooKeeper server/)
    early.child.kill('SIGTERM')
    await early.ended
    await until('all processes have exited', () => processesOf(data).length === 0, { timeoutMs: 60_000 })
  })
})

describe('an existing ensemble', { skip: withoutZooKeeper(), timeout }, () => {
  /** @type {Awaited<ReturnType<typeof startEnsemble>>} */
  let ensemble

  before(async () => {
    ensemble = await startEnsemble({ size: 1 })
  })
  after(() => ensemble?.remove())

  test('is used below a chroot, and only with the matching data directory', async () => {
    const data = join(directory, 'joined')
    const port = await freeDevPort()
    const zookeeper = ['--zookeeper', `${ensemble.connect}/kafka`]
    const args = ['--data', data, '--port', String(port), ...zookeeper]
    const first = DevProcess.odradek(['dev', ...args])
    await first.waitForOutput(/Send SIGINT or SIGTERM/, readyWithinMs)
    await createTopic(port, 'kept')
    await stop(first)
    await assertRefused([...args, '--fresh'], 70, /holds cluster \S+, which --fresh does not remove.*deleteall \/kafka/)
    await assertRefused(
      ['--data', join(directory, 'other'), '--port', String(port), ...zookeeper],
      70,
      /other holds none yet\. Point --data/,
    )

    const second = DevProcess.odradek(['dev', ...args])
    await second.waitForOutput(/Send SIGINT or SIGTERM/, readyWithinMs)
    assert.deepEqual(await topicNames(port), ['kept'])
    await stop(second)
  })

  test('a chroot that holds an Apache Kafka cluster is refused and left unchanged', async () => {
    const zk = new ZooKeeperClient(ports, { connect: `${ensemble.connect}/theirs`, sessionTimeoutMs: 10_000 })
    zk.start({ onSession: () => {}, onWatch: () => {} })
    try {
      await zk.create('/cluster', Buffer.alloc(0), 'persistent')
      await zk.create('/cluster/id', Buffer.from('{"version":"1","id":"a"}'), 'persistent')
      const args = ['--data', join(directory, 'theirs'), '--port', String(await freeDevPort()), '--zookeeper', `${ensemble.connect}/theirs`]
      await assertRefused(args, 70, /holds an Apache Kafka cluster.*--zookeeper \S+\/theirs\/odradek/)
      assert.deepEqual(await zk.children('/'), ['cluster'])
    } finally {
      await zk.close()
    }
  })
})

describe('startup errors name a remedy', () => {
  test('a missing installation, invalid flags and an unreachable ensemble', async () => {
    const empty = join(directory, 'empty')
    mkdirSync(empty)
    const port = ['--port', String(await freeDevPort())]
    const unused = `127.0.0.1:${(await freePorts(1))[0]}`
    const args = ['--data', join(directory, 'none'), ...port, '--with-zookeeper']
    await assertRefused(args, 64, /empty contains no ZooKeeper.*Correct ZOOKEEPER_HOME/, { ZOOKEEPER_HOME: empty })
    await assertRefused([...args, '--zookeeper-home', empty], 64, /empty contains no ZooKeeper.*Choose the directory of a ZooKeeper/)
    await assertRefused([...args, '2'], 64, /1 or 3/)
    await assertRefused([...args, '--zookeeper', unused], 64, /Use only one of them/)
    const unreachable = ['--data', join(directory, 'unreachable'), ...port, '--zookeeper', unused]
    await assertRefused(unreachable, 70, new RegExp(`No ZooKeeper server at ${unused} responded within 10 s.*--with-zookeeper`))
  })
})
