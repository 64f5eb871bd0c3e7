// Helpers for the migration tests. Each node has one configuration for KRaft and one for ZooKeeper mode, and `odradek migrate` switches
// between them.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { dist } from '../../rig/build.mjs'
import { spawnBound } from '../../rig/processes.mjs'

/** @typedef {Awaited<ReturnType<typeof import('../../rig/cluster.mjs').startCluster>>} Cluster */
/** @typedef {Cluster['nodes'][number]} Node */
/** @typedef {'kraft' | 'zookeeper'} Side */

/** The properties that differ between the two modes. @param {Cluster} cluster @param {string} connect @param {Side} side */
function linesOf(cluster, connect, side) {
  if (side === 'zookeeper') return [`zookeeper.connect=${connect}`, 'zookeeper.session.timeout.ms=3000']
  const voters = cluster.nodes.map((node) => `${node.id}@127.0.0.1:${node.controllerPort}`)
  return ['process.roles=broker,controller', `controller.quorum.voters=${voters.join(',')}`]
}

/** Derives both configurations of each node from its current one. @param {Cluster} cluster @param {string} connect */
export function writeBothConfigurations(cluster, connect) {
  for (const node of cluster.nodes) {
    const same = readFileSync(node.file, 'utf8')
      .split('\n')
      .filter((line) => line !== '' && !/^(zookeeper\.|process\.roles|controller\.quorum\.voters|broker\.id)/.test(line))
    for (const side of /** @type {Side[]} */ (['kraft', 'zookeeper']))
      writeFileSync(configuration(node, side), [...same, ...linesOf(cluster, connect, side), ''].join('\n'))
  }
}

/** Producer properties that outlast the downtime of a migration. */
export const longTimeouts = { 'delivery.timeout.ms': '900000', 'max.block.ms': '900000' }

/** @param {Node} node @param {Side} side */
export const configuration = (node, side) => join(node.dataDir, `${side}-${node.id}.properties`)

/** @param {Cluster} cluster */
export async function stopGracefully(cluster) {
  for (const node of cluster.nodes) node.kill('SIGTERM')
  await Promise.all(cluster.nodes.map((node) => node.waitDown(60_000)))
}

/** @param {Cluster} cluster @param {Side} side */
export async function startOn(cluster, side) {
  for (const node of cluster.nodes) {
    node.file = configuration(node, side)
    node.kind = 'odradek'
    node.spawn()
  }
  await Promise.all(cluster.nodes.map((node) => node.waitListening()))
  await cluster.waitReady()
}

/**
 * Runs `odradek migrate` for one node. `mustDie` receives the output so far, and returns true to kill the process.
 * @param {Node} node @param {'from-zookeeper' | 'to-zookeeper'} direction @param {string} connect @param {string[]} [flags]
 * @param {(output: string) => boolean} [mustDie]
 * @returns {Promise<{ code: number | null, signal: string | null, out: string, err: string }>}
 */
export function migrate(node, direction, connect, flags = [], mustDie = () => false) {
  const args = ['migrate', direction, '--config', configuration(node, 'kraft'), '--zookeeper', connect, ...flags]
  const child = spawnBound([process.execPath, join(dist, 'app', 'main.js'), ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
  const output = { out: '', err: '' }
  child.stdout?.on('data', (chunk) => {
    output.out += String(chunk)
    if (mustDie(output.out)) child.kill('SIGKILL')
  })
  child.stderr?.on('data', (chunk) => (output.err += String(chunk)))
  return new Promise((resolve) => child.once('close', (code, signal) => resolve({ code, signal, ...output })))
}
