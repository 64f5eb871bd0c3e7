import { parentPort, workerData } from 'node:worker_threads'
import { assert } from '../../base/assert.ts'
import { BackupHeartbeat } from '../../broker/lifecycle/backup-heartbeat.ts'
import { withDialer } from '../../network/client/dialer.ts'
import { sharedAddressCache } from '../names/shared-address-cache.ts'
import { SystemClock } from '../system/clock.ts'
import { SystemEntropy } from '../system/entropy.ts'
import { systemHttp } from '../system/http.ts'
import { collectPeriodically } from '../system/periodic-gc.ts'
import { SystemNetwork } from '../system/network.ts'
import type { BackupHeartbeatStart, ToBackupHeartbeat } from './backup-heartbeat-worker.ts'

// The entry point of the backup heartbeat thread. It touches no log directory and does not log, because the main thread writes the log lines.
assert(parentPort !== null, 'the backup heartbeat must run in a worker thread')
const start: BackupHeartbeatStart = workerData
const clock = new SystemClock()
const silent = { write: () => {} }
const network = new SystemNetwork(silent, { addresses: sharedAddressCache(clock, silent) })
const ports = { clock, entropy: new SystemEntropy(), http: systemHttp, network }
const backup = new BackupHeartbeat(withDialer(ports, start.security), start, () => Atomics.load(start.diskCalls, 0) > 0)
parentPort.on('message', (message: ToBackupHeartbeat) => {
  if (message === null) return backup.cancel()
  const { tls } = start.security
  if (tls !== undefined && message.tls !== undefined) ports.network.tlsStores.update(tls, message.tls)
  backup.onHeartbeat(message)
})
collectPeriodically(ports.clock)
