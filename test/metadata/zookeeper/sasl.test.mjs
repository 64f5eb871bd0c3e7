// @tier integration
// @seconds 15
// One node against a real ZooKeeper server with SASL DIGEST-MD5. The tests run in order, on the same data.
import assert from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { startCluster, until } from '../../rig/cluster.mjs'
import { removeDirectory, temporaryDirectory } from '../../rig/processes.mjs'
import { ports, startEnsemble, withoutZooKeeper, ZooKeeperClient } from './ensemble.mjs'
import { migrate, stopGracefully, writeBothConfigurations } from './migrating.mjs'

const loginModule = 'org.apache.zookeeper.server.auth.DigestLoginModule required'
const enforce = 'zookeeper.sessionRequireClientSASLAuth'
// DIGEST-MD5 hashes the first password as ISO 8859-1, and the second as UTF-8.
const kafka = { username: 'kafka', password: 'sécret', isRequired: true }
const other = { username: 'other', password: 'пароль', isRequired: true }
const empty = Buffer.alloc(0)

/** The user's znode, and the controller's copy of it. */
const secretZnodes = 2

describe('a ZooKeeper server with SASL', { skip: withoutZooKeeper(), timeout: 300_000 }, () => {
  const systemProperties = { [enforce]: 'true' }
  const clients = []
  let directory = ''
  /** @type {Awaited<ReturnType<typeof startEnsemble>>} */
  let ensemble
  /** @type {import('./migrating.mjs').Cluster} */
  let cluster

  const setPassword = (/** @type {string} */ password) =>
    writeFileSync(join(directory, 'client.conf'), `Client { ${loginModule} username="kafka" password="${password}"; };`)

  function connect(options = {}) {
    const zk = new ZooKeeperClient(ports, { connect: ensemble.connect, sessionTimeoutMs: 10_000, ...options })
    zk.start({ onSession: () => {}, onWatch: () => {} })
    clients.push(zk)
    return zk
  }

  /** Tries to change every znode below the path, and to read those that hold SCRAM keys. Returns the number of the latter. */
  async function expectProtected(stranger, /** @type {string} */ path, owner) {
    await assert.rejects(stranger.set(path, empty, -1), { code: 'noAuth' }, path)
    await assert.rejects(stranger.create(`${path}/new`, empty, 'persistent'), { code: 'noAuth' }, path)
    // The server's sessions share one login handler, so it can refuse two users who log in at the same time.
    owner ??= connect({ sasl: kafka })
    let secrets = (await owner.get(path)).data.includes('stored_key') ? 1 : 0
    if (secrets > 0) await assert.rejects(stranger.get(path), { code: 'noAuth' }, path)
    for (const name of await owner.children(path)) {
      await assert.rejects(stranger.delete(`${path}/${name}`, -1), { code: 'noAuth' }, path)
      secrets += await expectProtected(stranger, `${path}/${name}`, owner)
    }
    return secrets
  }

  before(async () => {
    directory = temporaryDirectory('jaas')
    const serverFile = join(directory, 'server.conf')
    writeFileSync(serverFile, `Server { ${loginModule} user_kafka="${kafka.password}" user_other="${other.password}"; };`)
    systemProperties['java.security.auth.login.config'] = serverFile
    process.env.KAFKA_OPTS = `-Djava.security.auth.login.config=${join(directory, 'client.conf')}`
    const settings = ['authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider']
    ensemble = await startEnsemble({ size: 1, settings, systemProperties })
    const properties = {
      'zookeeper.connect': `${ensemble.connect}/kafka`,
      'zookeeper.session.timeout.ms': 10_000,
      'zookeeper.set.acl': 'true',
    }
    cluster = await startCluster({ nodes: 1, start: false, properties })
  })
  after(async () => {
    await Promise.all(clients.map((zk) => zk.close()))
    await cluster?.stop()
    await ensemble?.remove()
    removeDirectory(directory)
  })

  test('a wrong password fails the start with one error, on formatted and on empty directories', async () => {
    const node = cluster.node(1)
    setPassword('mistyped')
    for (const state of ['formatted', 'empty']) {
      writeFileSync(node.logFile, '')
      node.spawn()
      await node.waitDown(30_000)
      const log = readFileSync(node.logFile, 'utf8')
      assert.equal(node.ended?.code, 1, log)
      assert.equal(log.match(/rejected the SASL login of user/g)?.length, 1, `${state}: ${log}`)
      assert.equal(log.match(/\berror\b/gi)?.length, 1, log)
      assert.doesNotMatch(log, /mistyped/)
      rmSync(join(cluster.dataDir, 'data-1'), { recursive: true, force: true })
    }
  })

  test('a client without a valid login is refused with the cause', async () => {
    for (const { sasl, cause } of [
      { cause: /Add a Client section/ },
      { sasl: { ...kafka, password: 'x', isRequired: false }, cause: /rejected the SASL login/ },
    ]) {
      const zk = connect({ sasl })
      await assert.rejects(zk.exists('/'), { code: 'authRequired' })
      assert.match(zk.connectProblem, cause)
    }
  })

  test('a node logs in, and both migrations do', async () => {
    const node = cluster.node(1)
    setPassword(kafka.password)
    await node.format('--add-scram', 'SCRAM-SHA-256=[name=alice,password=secret]')
    await node.restart()
    await cluster.waitReady()
    await stopGracefully(cluster)
    writeBothConfigurations(cluster, `${ensemble.connect}/kafka`)
    const from = await migrate(node, 'from-zookeeper', `${ensemble.connect}/kafka`)
    assert.equal(from.code, 0, from.err)
    const to = await migrate(node, 'to-zookeeper', `${ensemble.connect}/migrated`, ['--set-acl'])
    assert.equal(to.code, 0, to.err)
    assert.equal(await expectProtected(connect({ sasl: other }), '/migrated'), secretZnodes)
  })

  test('a node logs in again after the server restarts', async () => {
    const node = cluster.node(1)
    writeFileSync(node.file, readFileSync(node.file, 'utf8').replace(`${ensemble.connect}/kafka`, `${ensemble.connect}/migrated`))
    await node.restart()
    await cluster.waitReady()
    await Promise.all(clients.splice(0).map((zk) => zk.close()))
    await ensemble.kill(0)
    // From here on, only the ACLs keep anonymous clients out.
    systemProperties[enforce] = 'false'
    ensemble.launch(0)
    await ensemble.serve()
    const zk = connect()
    const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
    await until('the node writes to a protected znode', async () => {
      await cluster.ask('createTopics', 7, { topics, timeoutMs: 5_000 })
      return (await zk.exists('/migrated/brokers/topics/orders')) !== null
    })
    await stopGracefully(cluster)
  })

  test('an anonymous client can neither change znodes nor read SCRAM credentials', async () => {
    for (const chroot of ['/kafka', '/migrated']) assert.equal(await expectProtected(connect(), chroot), secretZnodes)
  })

  test('a digest login keeps its znodes beside a valid or an invalid SASL login', async () => {
    const digestOnly = connect({ digest: 'old:secret' })
    await digestOnly.create('/old', empty, 'persistent')
    for (const [name, password] of Object.entries({ valid: kafka.password, invalid: 'x' })) {
      await connect({ digest: 'old:secret', sasl: { ...kafka, password, isRequired: false } }).create(`/old/${name}`, empty, 'persistent')
      await digestOnly.set(`/old/${name}`, empty, -1)
    }
    const saslOnly = connect({ sasl: kafka })
    await saslOnly.set('/old/valid', empty, -1)
    await assert.rejects(saslOnly.set('/old/invalid', empty, -1), { code: 'noAuth' })
  })
})
