// Measures a running node's memory after garbage collection.
import { sampleThreads, loadIntoThreads } from './threads.mjs'

/** @typedef {import('../../rig/node.mjs').Node} Node */

/** Call this before the node starts. @param {Node} node */
export const enableHeapSampling = (node) => loadIntoThreads(node, 'heap-on-signal.mjs')

/**
 * Collects garbage in all threads of the node, and returns the bytes in use: `objects` on the V8 heaps, `buffers` outside them (including
 * up to 32 MiB pooled for sending), and `heap`, the physical size of the heaps.
 * @param {Node} node @returns {Promise<{ objects: number, buffers: number, heap: number }>}
 */
export async function sampleHeap(node) {
  const threads = await sampleThreads(node)
  const sum = (/** @type {string} */ what) => threads.reduce((all, it) => all + it[what], 0)
  return { objects: sum('objects'), buffers: sum('buffers'), heap: sum('heap') }
}
