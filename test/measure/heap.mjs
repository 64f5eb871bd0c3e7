// What a node that runs uses after a collection of its garbage.
import { askThreads, loadIntoThreads } from './threads.mjs'

/** @typedef {import('../rig/node.mjs').Node} Node */

/** To be called before the node starts. @param {Node} node */
export const makeMeasurable = (node) => loadIntoThreads(node, 'heap-on-signal.mjs')

/**
 * Collects the node's garbage, in all of its threads; the bytes that are left: objects in V8's heaps, buffers outside of them, of which up to 32 MiB are kept for what is
 * sent next, and what the heaps have of the system.
 * @param {Node} node @returns {Promise<{ objects: number, buffers: number, heap: number }>}
 */
export async function heapLeft(node) {
  const threads = await askThreads(node)
  const sum = (/** @type {string} */ what) => threads.reduce((all, it) => all + it[what], 0)
  return { objects: sum('objects'), buffers: sum('buffers'), heap: sum('heap') }
}
