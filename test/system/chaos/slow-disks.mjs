// Slows the disk of a running node, Odradek or Kafka, through disk-delay.c. strace would also slow every other system call, and so look
// like a starved CPU.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildOnce, runOrThrow } from '../../rig/peers.mjs'

/** @typedef {import('../../rig/node.mjs').Node} Node */

const source = join(import.meta.dirname, 'disk-delay.c')
const library = 'disk-delay.so'
const ruleBytes = 4096
const pathPartOffset = 8

const ruleFileOf = (/** @type {Node} */ { dataDir, id }) => join(dataDir, `disk-delay-${id}`)

/** Must be called before the node starts. @param {Node} node */
export function prepareSlowDisk(node) {
  const built = buildOnce('disk-delay', [source], (out) =>
    runOrThrow('cc', ['-O2', '-shared', '-fPIC', '-o', join(out, library), source, '-ldl']),
  )
  writeFileSync(ruleFileOf(node), Buffer.alloc(ruleBytes))
  Object.assign(node.environment, { LD_PRELOAD: join(built, library), DISK_DELAY_RULE: ruleFileOf(node) })
}

/**
 * Delays each write and fsync of the files whose path contains `pathPart`. A node has one rule at a time.
 * @param {readonly Node[]} nodes
 * @param {{ pathPart: string, writeMs?: number, fsyncMs: number }} how
 * @returns {import('./network-model.mjs').Heal}
 */
export function slowDisks(nodes, { pathPart, writeMs = 0, fsyncMs }) {
  const overwrite = (/** @type {NodeJS.ArrayBufferView} */ bytes) => {
    for (const node of nodes) writeFileSync(ruleFileOf(node), bytes, { flag: 'r+' })
  }
  // The path comes first, so that a node never applies the delays to a partly written one.
  overwrite(Buffer.concat([Buffer.alloc(pathPartOffset), Buffer.from(pathPart)], ruleBytes))
  overwrite(Uint32Array.of(writeMs, fsyncMs))
  return async () => overwrite(Uint32Array.of(0, 0))
}
