// Runs `odradek dev` of a given build on a given data directory.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { freePorts, spawnBound, until } from '../../rig/processes.mjs'
import { brokerSettings } from './content.mjs'

const nodeIndexes = [0, 1, 2]
const controllerPortDistance = 1000

/** @param {number} port @returns {Promise<boolean>} */
const isFree = (port) =>
  new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })

/** @param {string} dist @param {string} data @param {Record<string, string>} [settings] */
export async function startDev(dist, data, settings = {}) {
  const port = await until('the ports of three nodes are free', async () => {
    const [first = 0] = await freePorts(1)
    const ports = nodeIndexes.flatMap((i) => [first + i, first + controllerPortDistance + i])
    return (await Promise.all(ports.map(isFree))).every(Boolean) && first
  })
  const sets = Object.entries({ ...brokerSettings, ...settings }).flatMap(([name, value]) => ['--set', `${name}=${value}`])
  const argv = [process.execPath, join(dist, 'cli', 'main.js'), 'dev', '--data', data, '--port', String(port), ...sets]
  const child = spawnBound(argv, { stdio: ['ignore', 'pipe', 'pipe'] })
  const closed = once(child, 'close')
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (bytes) => (output += String(bytes)))
  await until('the cluster is ready', () => output.includes('Ready in') || child.exitCode !== null, { timeoutMs: 120_000 }).catch(() => {
    child.kill('SIGKILL')
  })
  assert.match(output, /Ready in/)
  const brokers = nodeIndexes.map((i) => `127.0.0.1:${port + i}`)
  const logDirs = nodeIndexes.map((i) => join(data, `node-${i + 1}`, 'log'))
  return {
    pid: child.pid,
    port,
    logDirs,
    kafka: new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING, connectionTimeout: 10_000, retry: { retries: 10 } }),
    async stop() {
      child.kill('SIGTERM')
      await closed
      // On Windows the signal kills at once. The nodes then shut down because their IPC channels close.
      if (process.platform === 'win32') await until('the nodes have stopped', () => !logDirs.some((it) => existsSync(join(it, '.lock'))))
      else assert.equal(child.exitCode, 0, output)
    },
  }
}
