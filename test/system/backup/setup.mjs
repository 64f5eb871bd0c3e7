// Clusters, backup locations and commands for the tests of backups.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { dist } from '../../rig/build.mjs'
import { cliFor, runCli, spawnCli } from '../../rig/cli.mjs'
import { spawnBound, temporaryDirectory, until } from '../../rig/processes.mjs'
import { startSteadyCluster } from '../../rig/steady-cluster.mjs'
import { quickTransactions } from '../../rig/transaction-scenario.mjs'

/** The options of a cluster with an id of its own. @param {Parameters<typeof startSteadyCluster>[0] & { nodes: number }} options */
export function clusterOptions({ properties, ...options }) {
  const internalTopics = {
    'transaction.state.log.replication.factor': Math.min(3, options.nodes),
    'transaction.state.log.min.isr': Math.min(2, options.nodes),
    'share.coordinator.state.topic.num.partitions': 1,
  }
  return {
    kind: 'odradek',
    security: 'plaintext',
    clusterId: Buffer.concat([Buffer.from('id'), randomBytes(14)]).toString('base64url'),
    ...options,
    properties: { ...quickTransactions, ...internalTopics, 'log.cleaner.backoff.ms': 300, ...properties },
  }
}

/** Starts a cluster that stops with the test. @param {import('node:test').TestContext} t @param {Parameters<typeof clusterOptions>[0]} options */
export async function startTestCluster(t, options) {
  const cluster = await startSteadyCluster(clusterOptions(options))
  t.after(() => cluster.stop())
  return cluster
}

/** @param {{ bootstrap: string }} cluster @param {...string} flags */
export const patientCli = (cluster, ...flags) => cliFor(cluster.bootstrap, '--timeout', '60s', ...flags)

/** Writes a properties file, and returns its path. @param {Record<string, string>} properties */
export function propertiesFile(properties) {
  const path = join(temporaryDirectory('properties'), 'client.properties')
  const lines = Object.entries(properties).map(([key, value]) => `${key}=${value}\n`)
  writeFileSync(path, lines.join(''))
  return path
}

/** A place for backups, and the commands on it. */
class Location {
  /** @param {string} url @param {string[]} flags @param {() => Promise<string[]> | string[]} keys lists the objects */
  constructor(url, flags, keys) {
    this.url = url
    this.flags = flags
    this.keys = keys
    this.execute = runCli
  }

  /** @param {string} command @param {{ bootstrap: string } | undefined} cluster @param {string[]} args */
  argsOf(command, cluster, args) {
    const connection = cluster === undefined ? [] : ['-b', cluster.bootstrap, '--timeout', '60s']
    return ['backup', command, command === 'create' ? '--to' : '--from', this.url, ...this.flags, ...connection, ...args]
  }

  /** Runs further commands in their own processes, which costs more time. */
  withRealProgram() {
    this.execute = spawnCli
    return this
  }

  run(command, cluster, ...args) {
    return this.execute(this.argsOf(command, cluster, args))
  }

  /** Asserts exit status 0, and returns the JSON output. */
  async json(command, cluster, ...args) {
    const { status, stdout, stderr } = await this.run(command, cluster, ...args, '-o', 'json')
    assert.equal(status, 0, `backup ${command}: ${stdout}${stderr}`)
    return JSON.parse(stdout)
  }

  /** Starts a command, and kills it once `hasBegun`. @param {() => Promise<boolean> | boolean} hasBegun */
  async kill(hasBegun, command, cluster, ...args) {
    const child = spawnBound([process.execPath, join(dist, 'app', 'main.js'), ...this.argsOf(command, cluster, args)], { stdio: 'ignore' })
    const exit = once(child, 'exit')
    await until(`backup ${command} has begun`, hasBegun, { timeoutMs: 60_000 }).finally(() => child.kill('SIGKILL'))
    assert.deepEqual(await exit, [null, 'SIGKILL'])
  }
}

export function directoryLocation() {
  const directory = temporaryDirectory('backups')
  const isFile = (key) => statSync(join(directory, key), { throwIfNoEntry: false })?.isFile()
  return new Location(directory, [], () => readdirSync(directory, { recursive: true }).filter(isFile))
}

/** @param {Awaited<ReturnType<typeof import('../../rig/s3-server.mjs').startS3Server>>} s3 */
export const s3Location = (s3) =>
  new Location(`${s3.url}/backups`, ['--store-config', propertiesFile(s3.properties)], () => s3.keys('backups/'))

/** Lines of 10 kB for `odradek produce`. @param {number} megabytes */
export const randomLines = (megabytes) => Array.from({ length: megabytes * 100 }, () => `${randomBytes(5000).toString('hex')}\n`).join('')
