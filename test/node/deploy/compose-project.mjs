// Runs services as Compose does, without Docker. A container has its own root file system, processes, host name, address and user, so the
// paths and ports of a compose file are used as they are. Its mounts exist only in its namespace, and end when it is removed.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { appendFileSync, closeSync, existsSync, mkdirSync, openSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { debianRoot, runOrThrow, shortLivedJvm, without } from '../../rig/peers.mjs'
import { removeDirectory, spawnBound, temporaryDirectory, until } from '../../rig/processes.mjs'
import { Lan, needsHosts } from '../../system/chaos/hosts.mjs'
import { execute } from './containers.mjs'

/**
 * @typedef {import('./image-layers.mjs').Image} Image
 * @typedef {object} Service
 * @property {string} name
 * @property {Record<string, string | number | boolean>} [variables]
 * @property {boolean | string} [hostname] true for the service's name. Without it, each new container gets a random one.
 * @property {Record<number, number>} [ports] from a port of the host to one of the container
 * @property {string[]} [volumes] the paths of named volumes
 * @property {string[]} [binds] the paths of directories of the host, which Docker creates for root
 * @property {Record<string, string>} [scripts] mounted executable files, by their path
 * @property {string} [user]
 * @property {string[]} [command]
 * @property {string} [health] a shell command that replaces the image's health check
 */

/** For a test's `skip` option. @param {Parameters<typeof without>} tools */
export const withoutContainers = (...tools) => needsHosts() ?? without('containers', ...tools)

/** Compose's default for stop_grace_period. */
const stopGraceMs = 10_000

/** Arguments: the container's directory, its layers, its host name, triples of a mode, a source and a target, `--`, and the command. */
const boot = `
root=$0/root
mount -t tmpfs tmpfs "$0"
mkdir "$root" "$0/changes" "$0/work"
mount -t overlay -o "lowerdir=$1,upperdir=$0/changes,workdir=$0/work" overlay "$root"
mount -t proc proc "$root/proc"
hostname "$2"
shift 2
while [ "$1" != -- ]; do
  if [ -d "$2" ]; then mkdir -p "$root$3"; elif [ ! -e "$root$3" ]; then install -D /dev/null "$root$3"; fi
  mount --bind -o "$1" "$2" "$root$3"
  shift 3
done
shift
exec chroot "$root" "$@"`

/** Starts a stopped container in a copy of its mount namespace. Arguments: its directory, its host name, and the command. */
const reboot = `
mount -t proc proc "$0/root/proc"
hostname "$1"
shift
exec chroot "$0/root" "$@"`

const unshare = ['unshare', '--mount', '--uts', '--pid', '--kill-child']

/** Docker gives group 0 to a user id that it does not find in the image. @param {string} user */
function switchUser(user) {
  const [uid, gid = '0'] = user.replace('root', '0').split(':')
  return ['/usr/bin/setpriv', `--reuid=${uid}`, `--regid=${gid}`, '--clear-groups', '--pdeathsig=KILL']
}

class RunningContainer {
  output = ''
  /** @type {number | string | undefined} the exit status, or the signal that killed the container */
  status
  /** @type {number | undefined} the descriptor that keeps the mounts of a stopped container, and so its files */
  mountNamespace

  /**
   * @param {Image} image @param {Service} service
   * @param {{ host: import('../../system/chaos/hosts.mjs').Host, hostname: string, mounts: string[][] }} place
   */
  constructor(image, service, { host, hostname, mounts }) {
    this.name = service.name
    this.health = service.health === undefined ? image.health : ['/bin/sh', '-c', service.health]
    const variables = Object.entries({ HOSTNAME: hostname, ...image.variables, ...service.variables }).map((it) => it.join('='))
    this.asUser = [...switchUser(service.user ?? image.user), '/usr/bin/env', '-i', ...variables]
    this.directory = temporaryDirectory('container')
    this.host = host
    this.hostname = hostname
    this.command = [...this.asUser, ...(service.command ?? image.command)]
    const settings = [this.directory, `${image.layer}:${debianRoot()}`, hostname, ...mounts.flat()]
    this.run([...unshare, 'sh', '-ec', boot, ...settings, '--'])
  }

  /** @param {string[]} enter the command line that leads into the container */
  run(enter) {
    this.status = undefined
    this.child = spawnBound([...this.host.enter, ...enter, ...this.command], { stdio: ['ignore', 'pipe', 'pipe'] })
    for (const stream of [this.child.stdout, this.child.stderr]) stream?.on('data', (chunk) => (this.output += String(chunk)))
    this.exited = once(this.child, 'close').then(([code, signal]) => (this.status = code ?? signal))
  }

  /** Like `docker stop`, but keeps the container's own files for `startAgain`. */
  async stopAndKeep() {
    this.mountNamespace ??= openSync(`/proc/${this.pid()}/ns/mnt`, 'r')
    await this.stop()
  }

  /** Like `docker start`. */
  startAgain() {
    const enter = ['nsenter', `--mount=/proc/${process.pid}/fd/${this.mountNamespace}`]
    this.run([...enter, ...unshare, 'sh', '-ec', reboot, this.directory, this.hostname])
  }

  /** Like `docker rm --force`. */
  async remove() {
    await this.stop('SIGKILL')
    if (this.mountNamespace !== undefined) closeSync(this.mountNamespace)
    this.mountNamespace = undefined
    removeDirectory(this.directory)
  }

  /** The machine's id of the container's process 1. */
  pid() {
    const { pid } = this.child
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')
    if (children === '') throw new Error(`${this.name} has no process`)
    return Number(children)
  }

  /** Like `docker exec`. It fails until the container has entered its root. @param {string[]} argv */
  async exec(argv) {
    const pid = this.pid()
    if (statSync(`/proc/${pid}/root/`).dev === statSync('/').dev) throw new Error(`${this.name} has not started`)
    return execute(['nsenter', `--target=${pid}`, '--mount', '--uts', '--net', '--pid', '--root', '--wd', ...this.asUser, ...argv])
  }

  async healthy() {
    const passes = async () => {
      const { status, stdout, stderr } = await this.exec(this.health)
      if (status !== 0) throw new Error(`the health check exited with ${status}: ${stdout}${stderr}`)
      return true
    }
    await until(`${this.name} is healthy`, () => this.status !== undefined || passes(), { timeoutMs: 120_000, everyMs: 500 })
    if (this.status !== undefined) throw new Error(`${this.name} exited with ${this.status}`)
  }

  /** Like `docker stop`. @param {NodeJS.Signals} signal */
  async stop(signal = 'SIGTERM') {
    if (this.status !== undefined) return
    const timer = setTimeout(() => this.child.kill('SIGKILL'), stopGraceMs)
    if (signal === 'SIGKILL') this.child.kill(signal)
    else process.kill(this.pid(), signal)
    await this.exited
    clearTimeout(timer)
  }
}

export class ComposeProject {
  /** /tmp may be in memory, and the node would not count a directory there as a volume. */
  directory = temporaryDirectory('project', '/var/tmp')
  /** The latest container of each service. @type {Map<string, RunningContainer>} */
  containers = new Map()
  /** The address of each service and host name, as Docker's DNS has it. @type {Map<string, string>} */
  addresses = new Map()
  /** Also the replaced ones. @type {RunningContainer[]} */
  allContainers = []
  /** @type {Map<number, { address: string, port: number }>} */
  publishedPorts = new Map()
  /** The directory of each volume, by its service and path. @type {Map<string, string>} */
  volumes = new Map()
  /** @type {import('node:child_process').ChildProcess | undefined} */
  zookeeper

  /** @param {Lan} lan @param {string[]} names */
  constructor(lan, names) {
    this.lan = lan
    this.names = names
    writeFileSync(join(this.directory, 'hosts'), '127.0.0.1 localhost\n::1 localhost\n')
    for (const name of names) this.addName(name, this.hostOf(name).address)
  }

  /** Creates the network of the named services, until the test ends. @param {import('node:test').TestContext} t @param {string[]} names */
  static async open(t, names) {
    const project = new ComposeProject(await Lan.open(names.length), names)
    t.after(() => project.remove())
    return project
  }

  /** @param {string} name */
  hostOf(name) {
    return this.lan.host(this.names.indexOf(name) + 1)
  }

  /** @param {string} name @param {string} address */
  addName(name, address) {
    this.addresses.set(name, address)
    appendFileSync(join(this.directory, 'hosts'), `${address} ${name}\n`)
  }

  /** Starts a real ZooKeeper server as the service `name`, on port 2181. @param {string} name */
  async startZooKeeper(name) {
    const host = this.hostOf(name)
    const java = ['java', '-Xmx128m', ...shortLivedJvm, '-Dzookeeper.admin.enableServer=false', '-cp', '/usr/share/java/zookeeper.jar']
    const server = ['org.apache.zookeeper.server.ZooKeeperServerMain', '2181', join(this.directory, 'zookeeper'), '2000']
    this.zookeeper = spawnBound([...host.enter, ...java, ...server], { stdio: 'ignore' })
    await until('ZooKeeper listens', async () => (await this.lan.dial(host.address, 2181, 1000)).destroy(), { timeoutMs: 60_000 })
  }

  /**
   * Returns the directory of a volume, with Docker's form of path. An empty volume takes the content and owner of the image's directory.
   * @param {Image} image @param {Service} service @param {string} path
   */
  volume(image, service, path) {
    const key = `${service.name}${path}`.replaceAll('/', '_')
    const name = service.volumes?.includes(path) ? key : randomBytes(32).toString('hex')
    const directory = this.volumes.get(key) ?? join(this.directory, 'volumes', name, '_data')
    this.volumes.set(key, directory)
    mkdirSync(directory, { recursive: true })
    const inImage = join(image.layer, path)
    if (readdirSync(directory).length === 0 && existsSync(inImage)) runOrThrow('cp', ['-a', `${inImage}/.`, directory])
    return directory
  }

  /** The container's mounts, parents first. @param {Image} image @param {Service} service */
  mounts(image, service) {
    const { binds = [], scripts = {} } = service
    const own = (path) => join(this.directory, `${service.name}${path}`.replaceAll('/', '_'))
    for (const path of binds) mkdirSync(own(path), { recursive: true })
    for (const [path, text] of Object.entries(scripts)) writeFileSync(own(path), text, { mode: 0o755 })
    const volumes = [...new Set([...image.volumes, ...(service.volumes ?? [])])].filter((path) => !binds.includes(path))
    const mounts = [
      ['ro', join(this.directory, 'hosts'), '/etc/hosts'],
      ...['/dev/null', '/dev/random', '/dev/urandom'].map((path) => ['rw', path, path]),
      ...Object.entries(image.programs).map(([path, source]) => ['ro', source, path]),
      ...[...binds, ...Object.keys(scripts)].map((path) => ['rw', own(path), path]),
      ...volumes.map((path) => ['rw', this.volume(image, service, path), path]),
    ]
    return mounts.sort(([, , a = ''], [, , b = '']) => a.length - b.length)
  }

  /** Starts a new container for the service. Only the volumes of its previous one remain. @param {Image} image @param {Service} service */
  start(image, service) {
    const host = this.hostOf(service.name)
    const hostname = service.hostname === true ? service.name : service.hostname || randomBytes(6).toString('hex')
    if (!this.addresses.has(hostname)) this.addName(hostname, host.address)
    for (const [published, port] of Object.entries(service.ports ?? {}))
      this.publishedPorts.set(Number(published), { address: host.address, port })
    const container = new RunningContainer(image, service, { host, hostname, mounts: this.mounts(image, service) })
    this.containers.set(service.name, container)
    this.allContainers.push(container)
    return container
  }

  /** Like `up --wait --force-recreate`. @param {Image} image @param {Service[]} services */
  async up(image, services) {
    await Promise.all(services.map(async ({ name }) => this.containers.get(name)?.stop()))
    await Promise.all(services.map((service) => this.start(image, service)).map((container) => container.healthy()))
  }

  /** Like `stop` and `start --wait`. The containers keep their own files and their host names. */
  async restart() {
    const containers = [...this.containers.values()]
    await Promise.all(containers.map((it) => it.stopAndKeep()))
    for (const container of containers) container.startAgain()
    await Promise.all(containers.map((it) => it.healthy()))
  }

  /** Runs `steps`, and adds the end of each container's log to its error. @param {() => Promise<void>} steps */
  async withLogs(steps) {
    await steps().catch((error) => {
      const logs = [...this.containers].map(([name, { output }]) => `Log of ${name}:\n${output.slice(-4000)}`)
      throw new Error([error instanceof Error ? error.message : String(error), ...logs].join('\n'), { cause: error })
    })
  }

  async remove() {
    await Promise.all(this.allContainers.map((it) => it.remove()))
    if (this.zookeeper?.kill('SIGKILL')) await once(this.zookeeper, 'exit')
    this.lan.stop()
    removeDirectory(this.directory)
  }
}
