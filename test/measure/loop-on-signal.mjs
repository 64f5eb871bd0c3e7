// Loaded into each thread of a measured node (see threads.mjs). On request, it reports the event-loop delay since the last request, in ms.
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { sampleOnSignal } from './on-signal.mjs'

/** The sampling interval in ms. Reported delays include it. */
const resolution = 5
const monitor = monitorEventLoopDelay({ resolution })
monitor.enable()

sampleOnSignal(() => {
  const seen = { p99: monitor.percentile(99) / 1e6, max: monitor.max / 1e6 }
  monitor.reset()
  return seen
})
