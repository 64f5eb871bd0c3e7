import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterImage } from '../image.ts'
import { encodeRecord } from '../record-frame.ts'
import type { MetadataRecord } from '../record-types.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { record } from '../zookeeper/znodes/fixture.test.ts'
import { writeBootstrap } from './bootstrap.ts'
import { ControllerCredentials } from './controller-credentials.ts'
import { encodeSnapshot, snapshotFileName } from './snapshot-file.ts'

const key = Buffer.alloc(32)
const version = record('featureLevel', { name: 'metadata.version', featureLevel: 30 })
const user = (name: string) =>
  record('userScramCredential', { name, mechanism: 1, salt: key, storedKey: key, serverKey: key, iterations: 4096 })
const known = (credentials: ControllerCredentials) =>
  ['first', 'stored', 'replayed'].filter((it) => credentials.lookUp(it, 1) !== undefined)

function formatted() {
  const disk = new MemoryDisk()
  disk.makeDirectory('/data/__cluster_metadata-0')
  writeBootstrap(disk, '/data', [version, user('first')].map(encodeRecord), 0)
  const store = (offset: number, records: readonly MetadataRecord[]): void => {
    const content = { id: { offset, epoch: 1 }, lastContainedTimestamp: 0, writtenAt: 0, batches: [records.map(encodeRecord)] }
    disk.replaceSmallSync(`/data/__cluster_metadata-0/${snapshotFileName(content.id)}`, Buffer.concat([...encodeSnapshot(content)]))
  }
  return { disk, store, replay: { image: new ClusterImage(), committedOffset: 0 } }
}

test('bootstrap credentials count only in KRaft mode, and only until the log has records', () => {
  const { disk, store, replay } = formatted()
  assert.deepEqual(known(new ControllerCredentials(disk, '/data', replay)), ['first'])
  assert.deepEqual(known(new ControllerCredentials(disk, null, replay)), [])
  store(5, [version])
  assert.deepEqual(known(new ControllerCredentials(disk, '/data', replay)), [])
})

test('the files count until the image has caught up, and are read again when the image is rebuilt', () => {
  const { disk, store, replay } = formatted()
  store(5, [version, user('stored')])
  const credentials = new ControllerCredentials(disk, '/data', replay)
  credentials.onLogOpened({ logEndOffset: 5 })
  for (const each of [version, user('replayed')]) replay.image.apply(each)
  replay.committedOffset = 4
  assert.deepEqual(known(credentials), ['stored'])
  replay.committedOffset = 5
  assert.deepEqual(known(credentials), ['replayed'])
  store(6, [version])
  credentials.onCommitted(5)
  replay.committedOffset = 0
  assert.deepEqual(known(credentials), [])
})
