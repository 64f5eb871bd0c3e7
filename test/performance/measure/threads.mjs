// Collects per-thread figures from a running node. A module is preloaded into each thread and takes a sample on request (see
// on-signal.mjs).
import { readFileSync } from 'node:fs'
import { until } from '../../rig/cluster.mjs'

/** @typedef {import('../../rig/node.mjs').Node} Node */

/** Call this before the node starts. @param {Node} node @param {string} module a file in this directory */
export function loadIntoThreads(node, module) {
  node.environment = { NODE_OPTIONS: `--import=${new URL(module, import.meta.url)}` }
}

/** Returns a sample from each thread. @param {Node} node @returns {Promise<Record<string, number>[]>} */
export async function sampleThreads(node) {
  const before = readFileSync(node.logFile, 'utf8').length
  node.kill('SIGUSR2')
  const printed = () => /^SEEN (.*)\n/m.exec(readFileSync(node.logFile, 'utf8').slice(before))?.[1]
  return JSON.parse(await until('the node has printed the samples of its threads', printed))
}
