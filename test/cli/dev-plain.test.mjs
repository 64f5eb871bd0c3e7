// @tier integration
// @seconds 60
// `odradek dev` without a terminal, and its start-up errors.
import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { load } from '../rig/build.mjs'
import { root } from '../rig/peers.mjs'
import { removeDirectory, temporaryDirectory, until } from '../rig/processes.mjs'
import { ask } from '../rig/wire.mjs'
import { DevProcess, freeDevPort, processesOf } from './dev-process.mjs'

const directory = temporaryDirectory('dev')
after(() => removeDirectory(directory))

/** @param {string} data @param {number} port @param {string[]} more */
const dev = (data, port, ...more) => DevProcess.odradek(['dev', '--data', data, '--port', String(port), ...more])

const topicNames = async (port) => (await ask(port, 'metadata', 12, { topics: null })).topics.map(({ name }) => name)

describe('a three-node cluster', () => {
  test('prints plain lines, shuts down on SIGINT, and keeps its data and declared topics across restarts', async () => {
    const data = join(directory, 'again')
    const port = await freeDevPort()
    const first = dev(data, port, '--topic', 'orders:2', '--topic', 'clicks:4')
    const output = await first.waitForOutput(/Ready in[^]*Send SIGINT or SIGTERM to shut down all nodes\./)
    assert.doesNotMatch(output, /keys:/)
    assert.match(output, new RegExp(`Node +const client = await connect\\({ bootstrapServers: '127.0.0.1:${port},.*'odradek/client'`))
    const created = await ask(port, 'createTopics', 7, {
      topics: [{ name: 'kept', numPartitions: 3, replicationFactor: 3 }],
      timeoutMs: 5000,
    })
    assert.equal(created.topics[0].errorCode, 0)
    const { clusterId } = await ask(port, 'metadata', 12, { topics: [] })
    first.child.kill('SIGINT')
    await first.waitForOutput(/all nodes are down/)
    assert.equal((await first.ended).code, 0)
    assert.deepEqual(processesOf(data), [])
    assert.ok(!first.output.includes('\u001b'), 'no colors')

    const second = dev(data, port, ...['orders:6', 'clicks:2', 'kept', 'new'].flatMap((it) => ['--topic', it]))
    await second.waitForOutput(/Topic clicks has 4 partitions, and cannot shrink to 2/)
    await second.waitForOutput(/Ready in/)
    const { topics } = await ask(port, 'metadata', 12, { topics: null })
    assert.deepEqual(Object.fromEntries(topics.map((it) => [it.name, it.partitions.length])), { orders: 6, clicks: 4, kept: 3, new: 1 })
    assert.equal((await ask(port, 'metadata', 12, { topics: [] })).clusterId, clusterId)
    await until('the preferred replicas lead again', async () => {
      const partitions = (await ask(port, 'metadata', 12, { topics: null })).topics.flatMap((it) => it.partitions)
      return partitions.every((it) => it.leaderId === it.replicaNodes[0])
    })
    second.child.kill('SIGTERM')
    await second.waitForOutput(/all nodes are down/)
    assert.equal((await second.ended).code, 0)

    const third = dev(data, port, '--fresh', '--yes', '--host', '127.0.0.2')
    const [registry] = /http:\S+/.exec(await third.waitForOutput(/Schema registry at http:\/\/127\.0\.0\.2:\d+\s/))
    await third.waitForOutput(/Warning: the cluster is open/)
    assert.deepEqual(await (await fetch(`${registry}/subjects`)).json(), [])
    assert.equal((await ask(port, 'metadata', 12, { topics: [] })).brokers[0].host, '127.0.0.2')
    assert.deepEqual(await topicNames(port), [], '--fresh deletes the topics')
    third.child.kill('SIGTERM')
    assert.equal((await third.ended).code, 0)
    assert.deepEqual(processesOf(data), [])
  })

  test('no process is left after SIGKILL', async () => {
    const data = join(directory, 'killed')
    const it = dev(data, await freeDevPort())
    await it.waitForOutput(/Ready in/)
    // Count only the nodes: `dev` and its launcher also have the data directory in their command lines.
    assert.ok(processesOf(join(data, 'node-')).length === 3)
    it.child.kill('SIGKILL')
    await it.ended
    await until('all nodes have exited', () => processesOf(data).length === 0)
  })

  test('SIGTERM to `npm start` stops all nodes, although npm forwards it only to its shell', async () => {
    const data = join(directory, 'npm')
    const argv = ['npm', 'start', '--', '--data', data, '--port', String(await freeDevPort()), '--nodes', '1']
    const it = new DevProcess(argv, { env: { npm_config_prefix: root, npm_config_update_notifier: 'false' } })
    await it.waitForOutput(/Ready in/)
    it.child.kill('SIGTERM')
    await until('all processes have exited', () => processesOf(data).length === 0)
    await it.waitForOutput(/all nodes are down/)
  })

  test('-f applies a resource file, and --memory deletes the data on exit', async () => {
    const port = await freeDevPort()
    const it = DevProcess.odradek(['dev', '--memory', '--nodes', '1', '--port', String(port), '-f', join(root, 'examples/resources.yaml')])
    await it.waitForOutput(/created queue emails/)
    const output = await it.waitForOutput(/Data in (\S+) \(deleted on exit\)/)
    const place = /Data in (\S+)/.exec(output)?.[1] ?? ''
    assert.ok(existsSync(place))
    assert.deepEqual((await topicNames(port)).filter((name) => !name.startsWith('_')).sort(), ['dlq.emails', 'emails', 'orders'])
    it.child.kill('SIGTERM')
    assert.equal((await it.ended).code, 0)
    assert.ok(!existsSync(place))
  })

  test('a second cluster finds the default HTTP port taken, and prints the free port that it uses instead', async () => {
    const start = async (/** @type {string} */ name) => {
      const it = dev(join(directory, name), await freeDevPort(), '--nodes', '1')
      const [, url] = /Console: (\S+)/.exec(await it.waitForOutput(/Console: http:\S+ /)) ?? []
      assert.equal((await fetch(`${url}/health/live`)).status, 200)
      return { it, url }
    }
    const [first, second] = [await start('http-first'), await start('http-second')]
    assert.notEqual(first.url, second.url)
    for (const { it } of [first, second]) it.child.kill('SIGTERM')
    for (const { it } of [first, second]) assert.equal((await it.ended).code, 0)
  })

  test('an unexpected node exit is reported with its cause, and the other nodes keep running', async () => {
    const data = join(directory, 'ends')
    const it = dev(data, await freeDevPort())
    await it.waitForOutput(/Ready in/)
    const victim = processesOf(join(data, 'node-2'))[0]
    assert.ok(victim !== undefined)
    process.kill(victim.pid, 'SIGKILL')
    await it.waitForOutput(/node 2 exited unexpectedly \(SIGKILL\); see .*node-2.server\.log/)
    await it.waitForOutput(/Broker 2 is fenced/)
    it.child.kill('SIGTERM')
    assert.equal((await it.ended).code, 0)
  })
})

describe('start-up errors explain what to do', () => {
  /** @param {string[]} args @param {number} status @param {RegExp} waitForOutput */
  async function refused(args, status, waitForOutput) {
    const it = DevProcess.odradek(args)
    const { code } = await it.ended
    assert.match(it.errors + it.output, waitForOutput)
    assert.equal(code, status)
    assert.doesNotMatch(it.errors + it.output, /\n\s+at /, 'no stack trace')
  }

  test('a resource file is invalid, or conflicts with another', async () => {
    const [data, file] = [join(directory, 'bad-file'), join(directory, 'bad.yaml')]
    writeFileSync(file, 'topics:\n  orders:\n    partition: 2\n')
    await refused(['dev', '--data', data, '-f', file], 64, /bad\.yaml:3.*partitions/)
    const other = join(directory, 'other.yaml')
    for (const it of [file, other]) writeFileSync(it, 'topics: [orders]')
    await refused(['dev', '--data', data, '-f', file, '-f', other], 64, /other\.yaml:1.*Already declared.*bad\.yaml:1/)
    assert.ok(!existsSync(data))
  })

  test('a broker or controller port is in use', async () => {
    const port = await freeDevPort()
    for (const taken of [port + 1, port + 1_002]) {
      const server = createServer()
      await new Promise((resolve) => server.listen(taken, '127.0.0.1', () => resolve(undefined)))
      const advice = new RegExp(`Port ${taken} is in use\\. Stop the process .*or use other ports: --port ${port + 100}`)
      await refused(['dev', '--data', join(directory, 'port'), '--port', String(port)], 71, advice)
      await new Promise((resolve) => server.close(() => resolve(undefined)))
    }
  })

  test('a port from --http-port is in use', async (t) => {
    const port = await freeDevPort()
    const taken = port + 1
    const server = createServer()
    await new Promise((resolve) => server.listen(taken, '127.0.0.1', () => resolve(undefined)))
    t.after(() => server.close())
    const args = ['dev', '--data', join(directory, 'http-port'), '--nodes', '1', '--port', String(port), '--http-port', String(taken)]
    await refused(args, 71, new RegExp(`Port ${taken} is in use\\. Stop the process .*or use other ports: --http-port ${taken + 100}`))
  })

  test('a running cluster uses the data directory, even on other ports, and is not disturbed', async () => {
    const data = join(directory, 'used')
    const port = await freeDevPort()
    const first = dev(data, port, '--nodes', '1')
    await first.waitForOutput(/Ready in/)
    const before = readFileSync(join(data, 'node-1', 'server.properties'), 'utf8')
    const other = ['dev', '--data', data, '--nodes', '1', '--port', String(await freeDevPort())]
    await refused(other, 70, /Another 'odradek dev' is running on .*used\. Stop it .*or choose another directory with --data/)
    await refused([...other, '--fresh'], 70, /Another 'odradek dev' is running/)
    assert.equal(readFileSync(join(data, 'node-1', 'server.properties'), 'utf8'), before)
    await refused(
      [
        'server',
        join(data, 'node-1', 'server.properties'),
        '--override',
        `listeners=PLAINTEXT://127.0.0.1:${port + 50},CONTROLLER://127.0.0.1:${port + 1_050}`,
        '--override',
        `controller.quorum.voters=1@127.0.0.1:${port + 1_050}`,
      ],
      70,
      /is in use by another process .*Stop that process/,
    )
    assert.deepEqual(await topicNames(port), [])
    first.child.kill('SIGTERM')
    assert.equal((await first.ended).code, 0)
    // A lock file left by a dead process does not prevent a start.
    writeFileSync(join(data, 'cluster.lock'), `${JSON.stringify({ pid: 1, started: '0', boot: 'another', namespace: '' })}\n`)
    const again = dev(data, port, '--nodes', '1')
    await again.waitForOutput(/Ready in/)
    again.child.kill('SIGTERM')
    assert.equal((await again.ended).code, 0)
    const port2 = String(await freeDevPort())
    await refused(
      ['dev', '--data', data, '--port', port2],
      70,
      /holds a cluster of 1 node\. Start it with --nodes 1, start over with --fresh/,
    )
  })

  test('a node directory belongs to another cluster', async () => {
    const [one, other] = [join(directory, 'one'), join(directory, 'other')]
    const [{ layOut }, { prepareStorage }] = await Promise.all([load('cli/dev/layout.js'), load('cli/dev/prepare-storage.js')])
    for (const data of [one, other]) {
      const layout = layOut({ nodes: 3, port: await freeDevPort(), data, memory: false, fresh: false, set: [] })
      prepareStorage(layout)
      layout.release()
    }
    rmSync(join(one, 'node-2'), { recursive: true })
    cpSync(join(other, 'node-2'), join(one, 'node-2'), { recursive: true })
    const port = String(await freeDevPort())
    await refused(
      ['dev', '--data', one, '--port', port],
      70,
      /node-2.log belongs to cluster \S+, .*node-1.log belongs to cluster \S+\. Remove the directory/,
    )
    rmSync(join(one, 'node-2'), { recursive: true })
    cpSync(join(one, 'node-1'), join(one, 'node-2'), { recursive: true })
    const it = dev(one, Number(port))
    await it.waitForOutput(/node-2.log/)
    assert.notEqual((await it.ended).code, 0)
    assert.deepEqual(processesOf(one), [])
  })

  test('the data path is a file, or was not created by dev', async () => {
    const file = join(directory, 'file')
    writeFileSync(file, 'x')
    await refused(['dev', '--data', file], 70, /Cannot create or use the directory/)
    const theirs = join(directory, 'theirs')
    mkdirSync(theirs)
    writeFileSync(join(theirs, 'precious'), 'x')
    await refused(['dev', '--data', theirs, '--fresh'], 70, /was not created by 'odradek dev'.*--fresh will not empty it/)
    assert.deepEqual(readdirSync(theirs), ['precious'])
    writeFileSync(join(theirs, 'meta.properties'), 'version=1\n')
    await refused(['dev', '--data', theirs], 70, /is the log directory of one node/)
  })

  test('an argument or a property is invalid', async () => {
    const data = join(directory, 'wrong')
    await refused(['dev', '--nodes', '10'], 64, /an integer from 1 to 9/)
    await refused(['dev', '--sett', 'a=b'], 64, /unknown option/)
    await refused(['dev', '--data', data, '--set', 'node.id=4'], 64, /'odradek dev' manages this property/)
    await refused(['dev', '--data', data, '--set', 'min.insync.replica=2'], 64, /min\.insync\.replicas/)
    await refused(['dev', '--data', data, '--set', 'log.segment.bytes=many'], 64, /log\.segment\.bytes/)
    await refused(['server', join(directory, 'nowhere.properties')], 64, /nowhere\.properties/)
    const wrong = join(directory, 'wrong.properties')
    writeFileSync(wrong, 'process.roles=broker,controller\nnode.id=1\nlog.dir.s=/nowhere\n')
    await refused(['server', wrong], 64, /wrong\.properties:3/)
  })
})
