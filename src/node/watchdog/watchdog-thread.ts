// The entry point of the watchdog thread. It runs the helper process for as long as the broker's event loop counts no tick.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import { assert } from '../../base/assert.ts'
import type { Millis } from '../../base/units.ts'
import { DiskCallSampler, isMainThreadRunnable } from '../system/blocked-call.ts'
import { forkHelper } from './helper-process.ts'
import { listenerSockets } from './listener-sockets.ts'
import { counterAt, type HelperStart, tickMs, type WatchdogStart, type WatchedBroker } from './messages.ts'

/** The helper competes for new connections with a broker that has resumed, so it must end quickly. */
const resumePollMs: Millis = 10
/** Between the reports of a blocked disk call. A shorter call is not reported. */
const reportIntervalMs: Millis = 1_000

const { counters, diskCall, timeoutMs, listenerPorts }: WatchdogStart = workerData
const diskCalls = new DiskCallSampler(diskCall)
const ticks = (): number => Atomics.load(counters, counterAt.ticks)

/** Resolves with the last tick. It counts polls instead of time, so a pause of the whole process or machine is no hang. */
async function waitForHang(): Promise<number> {
  let last = ticks()
  for (let silentMs = 0; silentMs < Math.max(timeoutMs, 4 * tickMs);) {
    await sleep(tickMs)
    diskCalls.sample(performance.now())
    const current = ticks()
    silentMs = current === last ? silentMs + tickMs : 0
    last = current
  }
  return last
}

function startHelper(broker: WatchedBroker): ChildProcess | null {
  const sockets = listenerSockets(listenerPorts)
  const helper = forkHelper(sockets)
  helper?.once('spawn', () => helper.send({ ...broker, sockets } satisfies HelperStart, () => {}))
  helper?.once('message', () => Atomics.add(counters, counterAt.hangs, 1))
  return helper
}

/** Resolves when the event loop has resumed or the helper has exited. */
async function reportBlockedCalls(helper: ChildProcess, lastTick: number): Promise<void> {
  let reportAt: Millis = 0
  while (ticks() === lastTick && helper.connected) {
    await sleep(resumePollMs)
    const now = performance.now()
    const call = diskCalls.sample(now)
    if (call === null || call.blockedMs < reportIntervalMs || now < reportAt || isMainThreadRunnable()) continue
    reportAt = now + reportIntervalMs
    helper.send(call, () => {})
  }
}

assert(parentPort !== null, 'the watchdog must run in a worker thread')
let watched: WatchedBroker | undefined
parentPort.on('message', (message: WatchedBroker) => void (watched = message))
await once(parentPort, 'message')
assert(watched !== undefined, 'the first message describes the broker')
parentPort.postMessage('started')
for (;;) {
  const last = await waitForHang()
  const helper = startHelper(watched)
  if (helper === null) continue
  await reportBlockedCalls(helper, last)
  helper.kill('SIGKILL')
}
