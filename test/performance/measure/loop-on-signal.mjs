// Loaded into each thread of a measured node (see threads.mjs). On request, it reports the event-loop delay since the last request, in ms.
// With PROFILE_PREFIX, it also writes a CPU profile of that interval, and one of the last interval when the thread exits.
import { writeFileSync } from 'node:fs'
import { Session } from 'node:inspector'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { threadId } from 'node:worker_threads'
import { sampleOnSignal } from './on-signal.mjs'

/** The sampling interval in ms. Reported delays include it. */
const resolution = 5
const monitor = monitorEventLoopDelay({ resolution })
monitor.enable()

/** Returns a function that writes the current profile and starts the next. @param {string} prefix */
function startProfiler(prefix) {
  const session = new Session()
  session.connect()
  session.post('Profiler.enable')
  session.post('Profiler.start')
  const save = () => {
    session.post('Profiler.stop', (_error, { profile }) =>
      writeFileSync(`${prefix}-thread-${threadId}-${Date.now()}.cpuprofile`, JSON.stringify(profile)),
    )
    session.post('Profiler.start')
  }
  process.on('exit', save)
  return save
}

const saveProfile = process.env.PROFILE_PREFIX === undefined ? undefined : startProfiler(process.env.PROFILE_PREFIX)

sampleOnSignal(() => {
  const seen = { p99: monitor.percentile(99) / 1e6, max: monitor.max / 1e6 }
  saveProfile?.()
  monitor.reset()
  return seen
})
