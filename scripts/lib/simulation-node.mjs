// Chooses the Node and the V8 flags with which simulations take the least CPU time. A seed has the same digest with any of them.
import { spawnSync } from 'node:child_process'
import { existsSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { userCache } from './paths.mjs'

/** Simulations run much code a few times each, so rarer collections and later optimization save CPU time. */
const simulationFlags = [
  '--min-semi-space-size=32',
  '--initial-old-space-size=512',
  '--single-threaded-gc',
  '--no-flush-bytecode',
  '--invocation-count-for-maglev=1000',
  '--invocation-count-for-turbofan=30000',
]

/** @type {Map<string, string[]>} */
const flagsByNode = new Map()

/** The binary that ODRADEK_NEWEST_NODE names, or else the one that .ci/run has installed. Undefined if there is none, or if it runs this process. */
export function newestNode() {
  const installed = join(userCache, 'odradek-ci', 'node26', 'bin', 'node')
  const node = process.env.ODRADEK_NEWEST_NODE ?? (existsSync(installed) ? realpathSync(installed) : '')
  return node === '' || node === process.execPath ? undefined : node
}

/** No flags for a Node that lacks one of them, as Node 20 does. @param {string} node a binary */
export function simulationFlagsFor(node) {
  if (!flagsByNode.has(node)) {
    const { status } = spawnSync(node, [...simulationFlags, '--eval', '0'], { stdio: 'ignore' })
    flagsByNode.set(node, status === 0 ? simulationFlags : [])
  }
  return flagsByNode.get(node)
}
