// What only the threads of a node that runs can know: a module is loaded into each of them, which looks when it is asked to (`on-signal.mjs`).
import { readFileSync } from 'node:fs'
import { until } from '../rig/cluster.mjs'

/** @typedef {import('../rig/node.mjs').Node} Node */

/** To be called before the node starts. @param {Node} node @param {string} module in this folder */
export function loadIntoThreads(node, module) {
  node.environment = { NODE_OPTIONS: `--import=${new URL(module, import.meta.url)}` }
}

/** What each of them sees now. @param {Node} node @returns {Promise<Record<string, number>[]>} */
export async function askThreads(node) {
  const before = readFileSync(node.logFile, 'utf8').length
  node.kill('SIGUSR2')
  const said = () => /^SEEN (.*)\n/m.exec(readFileSync(node.logFile, 'utf8').slice(before))?.[1]
  return JSON.parse(await until('the node says what its threads see', said))
}
