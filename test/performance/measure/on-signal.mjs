// The counterpart of threads.mjs that runs inside the node.
import { BroadcastChannel, isMainThread } from 'node:worker_threads'

/**
 * Call this in each thread. On SIGUSR2 every thread takes a sample, and the node prints all samples on one line. @param {() => object} sample
 */
export function sampleOnSignal(sample) {
  const threads = new BroadcastChannel('samples')
  threads.unref()
  if (!isMainThread) {
    threads.onmessage = ({ data }) => data === 'sample' && threads.postMessage(sample())
    return threads.postMessage('here')
  }
  let others = 0
  /** @type {object[]} */
  let samples = []
  const collect = (/** @type {object} */ what) => {
    samples.push(what)
    if (samples.length > others) process.stdout.write(`SEEN ${JSON.stringify(samples)}\n`)
  }
  threads.onmessage = ({ data }) => {
    if (data === 'here') others += 1
    else collect(data)
  }
  process.on('SIGUSR2', () => {
    samples = []
    threads.postMessage('sample')
    collect(sample())
  })
}
