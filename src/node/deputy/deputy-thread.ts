import { parentPort, workerData } from 'node:worker_threads'
import { assert } from '../../base/assert.ts'
import { Deputy } from '../../broker/metadata/deputy.ts'
import { SystemClock } from '../system/clock.ts'
import { collectNowAndThen } from '../system/collecting.ts'
import { SystemNetwork } from '../system/network.ts'
import type { DeputyStart, ToDeputy } from './deputy-worker.ts'

// Entry of the deputy's thread. It touches no file, and has no log: lines are written by the thread that it stands in for.
assert(parentPort !== null, 'the deputy runs in a thread')
const start: DeputyStart = workerData
const ports = { clock: new SystemClock(), network: new SystemNetwork({ write: () => {} }) }
const deputy = new Deputy(ports, start, () => Atomics.load(start.diskCalls, 0) > 0)
parentPort.on('message', (message: ToDeputy) => (message === null ? deputy.standDown() : deputy.onHeartbeat(message)))
collectNowAndThen(ports.clock)
