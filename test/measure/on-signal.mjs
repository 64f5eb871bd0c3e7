// The side of `threads.mjs` that is in the node.
import { BroadcastChannel, isMainThread } from 'node:worker_threads'

/** To be called in each thread: at SIGUSR2 all of them look, and the node says in one line what they have seen. @param {() => object} look */
export function lookOnSignal(look) {
  const threads = new BroadcastChannel('looks')
  threads.unref()
  if (!isMainThread) {
    threads.onmessage = ({ data }) => data === 'look' && threads.postMessage(look())
    return threads.postMessage('here')
  }
  let others = 0
  /** @type {object[]} */
  let seen = []
  const hear = (/** @type {object} */ what) => {
    seen.push(what)
    if (seen.length > others) process.stdout.write(`SEEN ${JSON.stringify(seen)}\n`)
  }
  threads.onmessage = ({ data }) => {
    if (data === 'here') others += 1
    else hear(data)
  }
  process.on('SIGUSR2', () => {
    seen = []
    threads.postMessage('look')
    hear(look())
  })
}
