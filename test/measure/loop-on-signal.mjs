// Loaded into each thread of a node that is measured (`threads.mjs`): it says which gaps Node's own monitor has seen in its event loop since it was last asked, in ms.
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { lookOnSignal } from './on-signal.mjs'

/** A timer is due so often. A gap is the time from one to the next, these milliseconds included. */
const resolution = 5
const monitor = monitorEventLoopDelay({ resolution })
monitor.enable()

lookOnSignal(() => {
  const seen = { p99: monitor.percentile(99) / 1e6, max: monitor.max / 1e6 }
  monitor.reset()
  return seen
})
