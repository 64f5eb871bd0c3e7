// Virtual hosts on one machine. Each is a network namespace, and two bridges in a further namespace connect them.
//
//   lan    10.77.0.n  carries the traffic of nodes and clients (.100); faults are injected here
//   side   10.77.1.n  carries the test rig's requests, and has no faults
//
// The machine's own interfaces, addresses and rules are untouched. The namespaces are anonymous, so each exists only while a process or
// socket uses it. Every process in them exits with the process that created them, even after SIGKILL, so no cleanup is needed. `lsns -t
// net` lists them.
import { spawn, spawnSync } from 'node:child_process'
import { readlinkSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { onPath, pythonProgram } from '../../rig/peers.mjs'
import { spawnBound, until } from '../../rig/processes.mjs'
import { clientsHost } from './network-model.mjs'

const clientsNumber = 100
const dialer = fileURLToPath(new URL('dialer.mjs', import.meta.url))
const tools = {
  ip: 'iproute2',
  ss: 'iproute2',
  tc: 'iproute2',
  nft: 'nftables',
  unshare: 'util-linux',
  nsenter: 'util-linux',
  setpriv: 'util-linux',
}

/** A probe that runs in a temporary namespace. Root in a container may lack the capability, and a kernel may lack a module. */
const probeScript = `ip link add lan type bridge && ip link add cable type veth && nft '
  add table inet t; add chain inet t c { type filter hook input priority 0; }; add rule inet t c numgen random mod 2 < 1 drop'`

/** @type {string | undefined | null} null until checked */
let missingForHosts = null

/** The missing prerequisite for virtual hosts, or undefined if this machine supports them. */
export function needsHosts() {
  if (missingForHosts === null) missingForHosts = checkHostSupport()
  return missingForHosts
}

function checkHostSupport() {
  if (process.platform !== 'linux') return 'needs Linux (network namespaces)'
  const missing = Object.entries(tools).filter(([name]) => onPath(name) === undefined)
  if (missing.length > 0) {
    const packages = [...new Set(missing.map(([, name]) => name))].join(' ')
    return `needs ${missing.map(([name]) => name).join(', ')} (Debian: apt-get install ${packages})`
  }
  if (process.getuid?.() !== 0) return 'needs root for network namespaces; run it with sudo'
  const { status, stderr } = spawnSync('unshare', ['--net', 'sh', '-c', probeScript], { encoding: 'utf8' })
  return status === 0
    ? undefined
    : `needs permission to create network namespaces, and a kernel with bridge, veth and nftables (${stderr.trim()})`
}

/**
 * Runs a command without blocking the event loop.
 * @param {readonly string[]} argv
 * @param {string} [input]
 * @returns {Promise<string>} its standard output
 */
function run([command = '', ...args], input = '') {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { stdio: ['pipe', 'pipe', 'pipe'] })
    let out = ''
    let err = ''
    child.stdout.on('data', (chunk) => (out += String(chunk)))
    child.stderr.on('data', (chunk) => (err += String(chunk)))
    child.stdin.on('error', () => {})
    child.once('error', reject)
    child.once('close', (code) => (code === 0 ? resolve(out) : reject(new Error(`${command} ${args.join(' ')}: ${err}${input}`))))
    child.stdin.end(input)
  })
}

const networkOf = (/** @type {number | 'self'} */ pid) => readlinkSync(`/proc/${pid}/ns/net`)

/** One virtual host. Its packet filter rules are always replaced as a whole. */
export class Host {
  /** @param {number} id @param {import('node:child_process').ChildProcess} holder */
  constructor(id, holder) {
    this.id = id
    this.holder = holder
    this.pid = holder.pid ?? 0
    this.address = `10.77.0.${id === clientsHost ? clientsNumber : id}`
    this.sideAddress = `10.77.1.${id === clientsHost ? clientsNumber : id}`
    /** The command prefix that executes a program on this host. */
    this.enter = ['nsenter', `--net=/proc/${this.pid}/ns/net`]
    /** One entry per active fault. @type {Set<{ in: readonly string[], out: readonly string[] }>} */
    this.rules = new Set()
    /** @type {Promise<unknown>} */
    this.filtered = Promise.resolve()
  }

  /** @param {readonly string[]} argv @param {string} [input] */
  run(argv, input) {
    return run([...this.enter, ...argv], input)
  }

  /**
   * Adds packet filter rules. Outgoing rules are rarely used, because the sender gets an error when they drop a packet.
   * @param {readonly string[]} incoming
   * @param {readonly string[]} [outgoing]
   * @returns {Promise<() => Promise<void>>} removes the rules
   */
  async filter(incoming, outgoing = []) {
    const rules = { in: incoming, out: outgoing }
    this.rules.add(rules)
    await this.applyRules()
    return async () => {
      this.rules.delete(rules)
      await this.applyRules()
    }
  }

  /** Updates are serialized, so the last one installs the current rules. */
  applyRules() {
    const next = async () => {
      const chain = (/** @type {'in' | 'out'} */ way, /** @type {string} */ hook) =>
        `chain ${hook} { type filter hook ${hook} priority 0; policy accept; ${[...this.rules].flatMap((it) => it[way]).join('; ')}\n}`
      const table = `table inet faults { ${chain('in', 'input')}\n${chain('out', 'output')}\n}`
      await this.run(['nft', '-f', '-'], `table inet faults {}\ndelete table inet faults\n${table}\n`)
    }
    this.filtered = this.filtered.then(next, next)
    return this.filtered
  }
}

/** The virtual hosts and their bridges. Host 0 is for clients. */
export class Lan {
  /** @param {readonly Host[]} hosts @param {Host} bridgeHost holds the bridges @param {import('node:child_process').ChildProcess} dialerProcess */
  constructor(hosts, bridgeHost, dialerProcess) {
    this.hosts = hosts
    this.bridgeHost = bridgeHost
    this.dialerProcess = dialerProcess
    this.number = 0
    /** @type {import('node:child_process').ChildProcess[]} */
    this.relays = []
    /** @type {Map<number, (response: { error?: string }, socket?: import('node:net').Socket) => void>} */
    this.dialling = new Map()
    dialerProcess.on('message', (/** @type {any} */ response, /** @type {any} */ socket) => {
      const resolve = this.dialling.get(response.id)
      this.dialling.delete(response.id)
      if (resolve === undefined) socket?.destroy()
      else resolve(response, socket)
    })
    // Ctrl-C ends all processes of the terminal at once, so pending connection attempts must fail instead of hanging
    dialerProcess.once('exit', () => {
      for (const resolve of this.dialling.values()) resolve({ error: 'the virtual hosts have stopped' })
    })
  }

  /** @param {number} nodes */
  static async open(nodes) {
    const holders = Array.from({ length: nodes + 1 }, () => spawnBound(['unshare', '--net', 'sleep', 'infinity'], { stdio: 'ignore' }))
    const dialerProcess = spawnBound(['unshare', '--net', process.execPath, dialer], { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
    const ready = new Promise((resolve) => dialerProcess.once('message', resolve))
    const [bridgeHost, ...rest] = [holders[0], dialerProcess, ...holders.slice(1)].map(
      (it, at) => new Host(at - 1, /** @type {any} */ (it)),
    )
    if (bridgeHost === undefined) throw new Error('no process holds the namespace of the bridges')
    const lan = new Lan(rest, bridgeHost, dialerProcess)
    try {
      const here = networkOf('self')
      await until('every host has its own network namespace', () => [bridgeHost, ...rest].every(({ pid }) => networkOf(pid) !== here), {
        timeoutMs: 10_000,
        everyMs: 2,
      })
      await lan.connect()
      await ready
      return lan
    } catch (error) {
      lan.stop()
      throw error
    }
  }

  async connect() {
    const { bridgeHost, hosts } = this
    const bridges = ['lan', 'side'].flatMap((name) => [`link add ${name} type bridge`, `link set ${name} up`])
    const cables = hosts.flatMap(({ id, pid }) =>
      ['lan', 'side'].flatMap((name) => [
        `link add ${name}-${id} type veth peer name ${name} netns ${pid}`,
        `link set ${name}-${id} master ${name} up`,
      ]),
    )
    await bridgeHost.run(['ip', '-batch', '-'], [...bridges, ...cables, ''].join('\n'))
    await Promise.all(
      hosts.map((host) => {
        const addresses = [`addr add ${host.address}/24 dev lan`, `addr add ${host.sideAddress}/24 dev side`]
        return host.run(['ip', '-batch', '-'], [...addresses, 'link set lo up', 'link set lan up', 'link set side up', ''].join('\n'))
      }),
    )
  }

  /** @param {number} id */
  host(id) {
    const found = this.hosts[id]
    if (found === undefined) throw new Error(`no host ${id}`)
    return found
  }

  /**
   * Opens a connection from the clients' host.
   * @param {string} host
   * @param {number} port
   * @param {number} timeoutMs
   * @returns {Promise<import('node:net').Socket>}
   */
  dial(host, port, timeoutMs) {
    this.number += 1
    const id = this.number
    return new Promise((resolve, reject) => {
      this.dialling.set(id, ({ error }, socket) => {
        if (error !== undefined || socket === undefined) reject(new Error(error ?? `the connection to ${host}:${port} closed immediately`))
        else resolve(socket)
      })
      const fail = () => this.dialling.get(id)?.({ error: 'the virtual hosts have stopped' })
      if (this.dialerProcess.connected) this.dialerProcess.send({ id, host, port, timeoutMs }, (error) => error !== null && fail())
      else fail()
    })
  }

  /** Sets a host's link down or up, like unplugging its cable. @param {number} id @param {'down' | 'up'} state */
  async plug(id, state) {
    await this.bridgeHost.run(['ip', 'link', 'set', `lan-${id}`, state])
  }

  /**
   * Delays a host's packets in each direction, by putting a relay between its cable and the bridge. Healing drops the packets in the relay.
   * @param {number} id @param {number} ms
   * @returns {Promise<import('./network-model.mjs').Heal>}
   */
  async delay(id, ms) {
    const [cable, relayEnd, bridgeEnd] = [`lan-${id}`, `relay-${id}`, `relayed-${id}`]
    const link = (/** @type {string[]} */ ...commands) =>
      this.bridgeHost.run(['ip', '-batch', '-'], commands.map((it) => `link ${it}\n`).join(''))
    await link(`add ${relayEnd} type veth peer name ${bridgeEnd}`, `set ${relayEnd} up`, `set ${bridgeEnd} up`)
    const argv = [...this.bridgeHost.enter, ...pythonProgram('frame_relay.py', String(ms), cable, relayEnd)]
    const relay = spawnBound(argv, { stdio: ['ignore', 'pipe', 'inherit'] })
    this.relays.push(relay)
    await until('the relay is ready', () => relay.stdout?.read() !== null)
    await link(`set ${cable} nomaster`, `set ${bridgeEnd} master lan`)
    return async () => {
      if (!relay.kill('SIGKILL')) throw new Error(`the relay of host ${id} exited during the fault`)
      await link(`set ${bridgeEnd} nomaster`, `set ${cable} master lan`, `del ${relayEnd}`)
    }
  }

  stop() {
    for (const relay of this.relays) relay.kill('SIGKILL')
    for (const { holder } of [this.bridgeHost, ...this.hosts]) holder.kill('SIGKILL')
  }
}
