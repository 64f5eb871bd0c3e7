// Hosts that are scratch directories without systemd. A host's steps run in this process.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { PassThrough } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { runCommand } from '../../../dist/cli/cluster/run.js'
import { HostError } from '../../../dist/cli/deploy/hosts/host.js'
import { Installation } from '../../../dist/cli/deploy/hosts/remote/installation.js'
import { init } from '../../../dist/cli/deploy/init.js'
import { install } from '../../../dist/cli/deploy/install.js'
import { uninstall } from '../../../dist/cli/deploy/uninstall/uninstall.js'

const mainPath = fileURLToPath(import.meta.url)
export const segment = '00000000000000000000.log'

/** Installs a cluster. A host named "typo" does not exist. */
export async function installHosts(t, hosts = ['h1', 'h2', 'h3']) {
  const root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'uninstall-')))
  t.after(() => fs.rmSync(root, { recursive: true }))
  const path = (...names) => join(root, ...names)
  const write = (name, text = '') => {
    fs.mkdirSync(dirname(path(name)), { recursive: true })
    fs.writeFileSync(path(name), text)
  }
  const files = (name) =>
    fs
      .readdirSync(path(name), { recursive: true, encoding: 'utf8' })
      .filter((it) => !fs.lstatSync(path(name, it)).isDirectory())
      .sort()
  const installHost = (host, out = 'cluster') => install(path(out, host), { prefix: path(host), start: false }, mainPath, () => {})
  const create = async (out, names) => {
    const flags = { hosts: names, out: path(out), port: 9092, controllerPort: 9093, internalPort: 9094, httpPort: 9644 }
    init({ stdout: new PassThrough(), stderr: new PassThrough() }, { ...flags, dataDir: '/data', set: [] }, mainPath)
    for (const host of names.filter((it) => it !== 'typo')) await installHost(host, out)
    return JSON.parse(fs.readFileSync(path(out, 'admin/cluster.json'), 'utf8'))
  }
  const { clusterId, nodes } = await create('cluster', hosts)
  const use = () => {
    for (const host of hosts) {
      fs.rmSync(path(host, 'data/.odradek-formatted'), { force: true })
      write(`${host}/data/orders-0/${segment}`, 'records')
    }
  }
  const uninstallIn = (context, flags, { members = null, offline = [], down = ['typo'], disable, state } = {}) => {
    const connect = async (name) => {
      if (down.includes(name)) throw new HostError(name, 'unreachable', 'No route.')
      const steps = Object.assign(new Installation(path(name)), { service: () => ({ process: null, isEnabled: false }) })
      return {
        name,
        inspect: async () => ({ ...steps.inspect(), hasSystemd: disable !== undefined, ...state }),
        inventory: async (node) => steps.inventory(node),
        erase: async (node) => steps.erase(node),
        disable: async () => disable(name),
        close: async () => {},
      }
    }
    return uninstall(context, flags, connect, { readMembers: async () => members, readOfflinePartitions: async () => offline })
  }
  const run = async (flags = {}, { onQuestion, ...options } = {}) => {
    let output = ''
    const stdin = Object.assign(new PassThrough(), { isTTY: onQuestion !== undefined })
    const stream = new PassThrough().on('data', (text) => {
      output += text
      if (text.includes('[y/N]')) setImmediate(() => stdin.write(`${onQuestion()}\n`))
    })
    const terminal = { stdin, stdout: stream, stderr: stream, env: {}, onInterrupt: () => {} }
    const all = { output: 'table', yes: onQuestion === undefined, cluster: path('cluster'), ...flags }
    const status = await runCommand(terminal, all, (context) => uninstallIn(context, all, options))
    return `${output}status ${status}`
  }
  const assertKept = async (pattern, ...options) => {
    const before = files('.')
    assert.match(await run(...options), pattern)
    assert.deepEqual(files('.'), before)
  }
  const assertErased = (host) => assert.match(files(host).join(), /^etc\/odradek\/uninstalled-[\w-]+\.json$/)
  return { clusterId, nodes, path, write, files, create, installHost, use, uninstallIn, run, assertKept, assertErased }
}
