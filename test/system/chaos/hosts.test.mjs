// @tier integration
// @needs little-cpu
// @seconds 15
// Checks that faults of virtual hosts affect real packets as specified. Skipped unless run as root.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { after, before, describe, test } from 'node:test'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { dist } from '../../rig/build.mjs'
import { spawnBound, until } from '../../rig/processes.mjs'
import { Lan, needsHosts } from './hosts.mjs'
import { KernelNetwork } from './kernel-network.mjs'
import { clientsHost } from './network-model.mjs'

const ports = { client: 2001, broker: 2002, controller: 2003 }
const echoServer = `for (const port of ${JSON.stringify(Object.values(ports))}) require('net').createServer((it) => it.on('error', () => {}).pipe(it)).listen(port)`
/** How long to wait for data that must not arrive. Expected data gets the much longer timeout below. */
const silenceMs = 250
const echoTimeoutMs = 20_000

describe('virtual hosts', { skip: needsHosts() ?? false }, () => {
  /** @type {Lan} */
  let lan
  /** @type {KernelNetwork} */
  let network
  /** @type {import('node:child_process').ChildProcess[]} */
  const servers = []
  before(async () => {
    lan = await Lan.open(2)
    network = new KernelNetwork(lan, new Map([1, 2].map((id) => [id, ports])))
    for (const id of [1, 2]) {
      servers.push(spawnBound([...lan.host(id).enter, process.execPath, '-e', echoServer], { stdio: 'inherit' }))
      await until('the echo server listens', () => open(id, 'controller'))
    }
  })
  after(() => {
    for (const it of servers) it.kill('SIGKILL')
    network.stop()
  })

  /** @param {number} id @param {keyof typeof ports} [plane] @param {number} [timeoutMs] */
  const open = async (id, plane = 'client', timeoutMs = echoTimeoutMs) => {
    const socket = await lan.dial(lan.host(id).address, ports[plane], timeoutMs)
    socket.on('error', () => {})
    return socket
  }
  /** Whether an echo arrives in time. @param {import('node:net').Socket} socket @param {number} [withinMs] @returns {Promise<boolean>} */
  const isEchoed = (socket, withinMs = echoTimeoutMs) =>
    new Promise((resolve) => {
      if (socket.destroyed) return resolve(false)
      const timer = setTimeout(() => resolve(false), withinMs)
      const done = (/** @type {boolean} */ isThere) => {
        clearTimeout(timer)
        resolve(isThere)
      }
      socket.once('data', () => done(true))
      socket.once('close', () => done(false))
      socket.write('x')
    })

  test('blocking one plane affects no other traffic, and the connection resumes after healing', async () => {
    const [blocked, other, elsewhere] = await Promise.all([open(1), open(1, 'broker'), open(2)])
    const heal = await network.block([{ from: clientsHost, to: 1, planes: ['client'] }])
    assert.equal(await isEchoed(blocked, silenceMs), false)
    assert.ok((await isEchoed(other)) && (await isEchoed(elsewhere)))
    const late = new Promise((resolve) => blocked.once('data', resolve))
    await heal()
    await late
    for (const it of [blocked, other, elsewhere]) it.destroy()
  })

  test('freezing connections spares new ones, and blocking new connections spares existing ones', async () => {
    const old = await open(1)
    const thaw = await network.freeze([1])
    assert.equal(await isEchoed(old, silenceMs), false)
    const fresh = await open(1)
    assert.ok(await isEchoed(fresh))
    await thaw()
    const unblock = await network.blockNew([1])
    await assert.rejects(open(1, 'client', silenceMs))
    assert.ok(await isEchoed(fresh))
    await unblock()
    for (const it of [old, fresh]) it.destroy()
  })

  test('a reset closes a connection immediately, and a half-open connection closes on the next write', async () => {
    const reset = await open(1)
    const closed = new Promise((resolve) => reset.once('close', resolve))
    await network.reset([1])
    await closed
    const forgotten = await open(1)
    await network.halfOpen([1])
    assert.equal(await isEchoed(forgotten), false)
    assert.ok(forgotten.destroyed)
  })

  test('an unplugged host goes silent without closing connections, and is reachable after reconnecting', async () => {
    const socket = await open(1)
    const plugIn = await network.unplug([1])
    assert.equal(await isEchoed(socket, silenceMs), false)
    assert.equal(socket.destroyed, false)
    await plugIn()
    assert.ok(await isEchoed(await open(1)))
    socket.destroy()
  })

  test('data still arrives over a slow, lossy link', async () => {
    const faster = await network.slow([1], { bytesPerSecond: 50_000 })
    const clear = await network.lose([1], { share: 0.2 })
    const socket = await open(1)
    assert.ok(await isEchoed(socket))
    await clear()
    await faster()
    socket.destroy()
  })

  test('a node detects a half-open connection without sending anything', async () => {
    const program = `
      import { SystemNetwork } from '${pathToFileURL(join(dist, 'node', 'system', 'network.js')).href}'
      import { createConnection } from 'node:net'
      const [host, port] = ['${lan.host(1).address}', ${ports.broker}]
      const slowKeepAlive = createConnection({ host, port, keepAlive: true, keepAliveInitialDelay: 15_000 })
      slowKeepAlive.on('error', () => {}).on('close', () => console.log('the socket with a 15 s keep-alive'))
      await new Promise((resolve) => slowKeepAlive.once('connect', resolve))
      const connection = await new SystemNetwork({ write() {} }).dial(host, port, { timeoutMs: ${echoTimeoutMs} })
      connection.start({ onData() {}, onDrain() {}, onClose: (code) => console.log('a node', code) })
      console.log('connected')`
    const argv = [...lan.host(2).enter, process.execPath, '--input-type=module', '-e', program]
    const child = spawnBound(argv, { stdio: ['ignore', 'pipe', 'inherit'] })
    const { stdout } = child
    assert.ok(stdout !== null)
    const lines = createInterface({ input: stdout })[Symbol.asyncIterator]()
    assert.equal((await lines.next()).value, 'connected')
    await network.halfOpen([1], ['broker'])
    assert.equal((await lines.next()).value, 'a node ECONNRESET')
    child.kill('SIGKILL')
  })

  test('connection attempts fail once the hosts have stopped', async () => {
    const other = await Lan.open(1)
    const dialling = [1, 2].map(() => other.dial('10.77.0.77', 1, echoTimeoutMs))
    other.stop()
    for (const it of [...dialling, other.dial('10.77.0.77', 1, echoTimeoutMs)]) await assert.rejects(it, /hosts have stopped|EHOSTUNREACH/)
  })

  test('hosts exit when the process that created them is killed', async () => {
    const hosts = fileURLToPath(new URL('hosts.mjs', import.meta.url))
    const program = `import { Lan } from '${hosts}'; const lan = await Lan.open(1); console.log(JSON.stringify([lan.bridgeHost, ...lan.hosts].map((it) => it.pid)))`
    const child = spawnBound([process.execPath, '--input-type=module', '-e', program], { stdio: ['ignore', 'pipe', 'inherit'] })
    const { stdout } = child
    assert.ok(stdout !== null)
    /** @type {number[]} */
    const pids = await new Promise((resolve) => createInterface({ input: stdout }).once('line', (line) => resolve(JSON.parse(line))))
    assert.equal(pids.length, 3)
    child.kill('SIGKILL')
    await until('all host processes have exited', () => pids.every((pid) => !existsSync(`/proc/${pid}`)))
  })
})
