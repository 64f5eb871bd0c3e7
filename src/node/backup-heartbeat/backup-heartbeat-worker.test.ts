// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskError } from '../../base/ports.ts'
import { parseServerConfig } from '../../config/parse-server-config.ts'
import { SystemClock } from '../system/clock.ts'
import { diskActivity } from '../system/disk-activity.ts'
import { SystemDisk } from '../system/disk.ts'
import { BackupHeartbeatWorker } from './backup-heartbeat-worker.ts'

test('a backup heartbeat thread that cannot get descriptors is started again after a backoff', (t) => {
  const properties = {
    'node.id': '1',
    'process.roles': 'broker',
    listeners: 'PLAINTEXT://127.0.0.1:1',
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': '2@127.0.0.1:2',
  }
  const parsed = parseServerConfig(Object.entries(properties).map(([name, value]) => ({ name, value, line: 0 })))
  assert.ok('config' in parsed)
  const events: string[] = []
  const ports = {
    clock: new SystemClock(),
    disk: new SystemDisk(),
    log: { write: (_level: string, event: string) => void events.push(event) },
  }
  let now = 0
  t.mock.method(ports.clock, 'mono', () => now)
  t.mock.method(ports.disk.descriptors, 'checkAvailable', (path: string) => {
    throw new DiskError('EMFILE', path, 'open')
  })
  const backup = new BackupHeartbeatWorker(ports, parsed.config)
  diskActivity.bytesWritten += 2 ** 30
  const attempts = [0, 5_000, 10_000].map((time) => {
    now = time
    backup.onHeartbeat(1, { host: '127.0.0.1', port: 2 })
    return events.length
  })
  assert.deepEqual(attempts, [1, 1, 2])
  assert.deepEqual(new Set(events), new Set(['deputy-failed']))
})
