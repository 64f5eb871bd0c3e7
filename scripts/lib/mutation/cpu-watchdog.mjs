// Ends this process when it exceeds a limit of CPU time. Elapsed time would also end a healthy run on a busy machine.
// The watchdog is a thread, because an endless loop blocks the main thread.
import { writeSync } from 'node:fs'
import { isMainThread, parentPort, Worker } from 'node:worker_threads'

const checkIntervalMs = 200

export function cpuMs() {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

/** Returns a function that allows the process so many more milliseconds from now. @returns {(allowedMs: number) => void} */
export function startCpuWatchdog() {
  const thread = new Worker(new URL(import.meta.url), { execArgv: [] })
  thread.unref()
  return (allowedMs) => thread.postMessage(cpuMs() + allowedMs)
}

function watch() {
  let deadlineMs = Infinity
  parentPort.on('message', (next) => (deadlineMs = next))
  setInterval(() => {
    if (cpuMs() < deadlineMs) return
    writeSync(2, 'The tests exceeded their limit of CPU time.\n')
    process.kill(process.pid, 'SIGKILL')
  }, checkIntervalMs)
}

if (!isMainThread) watch()
