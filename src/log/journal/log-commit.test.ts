import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { DiskError, type File } from '../../base/ports.ts'
import { buildTestBatch, LogWorld } from '../../sim/log-world.ts'
import { Committer } from '../committer.ts'
import { parseMarkerName } from './markers.ts'
import type { Journal, JournaledLog, SegmentId } from './types.ts'

const batchBytes = buildTestBatch().length
const firstLog = '00000000000000000000.log'

/** Records each entry as its segment number, position and length, the last two in batches. */
class RecordingJournal implements Journal {
  readonly isExpected = true
  readonly freeBytes = Infinity
  isActive = false
  readonly entries: number[][] = []
  outcome = (): Promise<boolean> => Promise.resolve(true)
  private readonly logs = new Set<JournaledLog>()
  private ids = 0

  readonly fitsGroup = (): boolean => true
  readonly onFallback = (): void => undefined
  readonly directoryId = 'id'
  readonly release = (): void => undefined
  readonly onBacklog = (): void => undefined

  accepts(length: number): boolean {
    return this.isActive && length > 0
  }

  nextId(): SegmentId {
    return { salt: 'aa', number: ++this.ids }
  }

  append(log: JournaledLog, id: SegmentId, _file: File, position: number, length: number): Promise<boolean> {
    this.logs.add(log)
    this.entries.push([id.number, position / batchBytes, length / batchBytes])
    return this.outcome()
  }

  async checkpoint(): Promise<void> {
    for (const log of this.logs) await log.syncSegments()
  }
}

/** A log with one flushed batch and one journaled batch. */
async function setUp() {
  const world = new LogWorld()
  const { disk } = world
  const journal = new RecordingJournal()
  const log = await world.open({ committer: new Committer(world, 'logs', journal) })
  const commit = (epoch = 1): Promise<void> => {
    log.appendAsLeader(buildTestBatch(), epoch, 0)
    return log.commit()
  }
  await commit()
  journal.isActive = true
  await commit()
  const changes: string[] = []
  disk.onChange = (action, path) => void changes.push(`${action} ${path.replace('logs/t-0/', '')}`)
  const markers = () => disk.list('logs/t-0').flatMap((name) => parseMarkerName(name) ?? [])
  return { world, disk, journal, log, commit, changes, markers }
}

test('a journaled commit needs no fsync of the log, and leaves the segment to the checkpoint', async () => {
  const { journal, log, commit, changes } = await setUp()
  await commit()
  assert.deepEqual([journal.entries.join(' '), log.flushedOffset, changes], ['1,1,1 1,2,1', 3, [`write ${firstLog}`]])
  await journal.checkpoint()
  assert.equal(changes.at(-1), `sync ${firstLog}`)
})

test('a refused entry is flushed, and the next entry starts where that flush began', async () => {
  const { disk, journal, log, commit, changes } = await setUp()
  journal.outcome = () => Promise.resolve(false)
  disk.completion = () => Promise.resolve(void log.appendAsLeader(buildTestBatch(), 1, 0))
  await commit()
  assert.deepEqual([log.flushedOffset, log.logEndOffset, changes[1]], [3, 4, `sync ${firstLog}`])
  journal.outcome = () => Promise.resolve(true)
  await commit()
  assert.deepEqual(journal.entries.at(-1), [1, 3, 2])
})

const syncsIn = (changes: string[]): string[] => changes.splice(0).filter((it) => it.startsWith('sync'))

test('a new leader epoch costs no fsync, even after its checkpoint file was replaced', async () => {
  const { journal, log, commit, changes } = await setUp()
  await commit(2)
  log.saveEpochs()
  await commit(2)
  assert.deepEqual(syncsIn(changes), [])
  journal.isActive = false
  await commit(3)
  assert.deepEqual(syncsIn(changes), [`sync ${firstLog}`])
})

test('a commit does not wait for a flush of its log, which alone lets the recovery point pass a segment', async () => {
  const { disk, log, commit } = await setUp()
  log.roll(0)
  await commit()
  const syncs: (() => void)[] = []
  disk.completion = () => new Promise((resolve) => syncs.push(resolve))
  const flushed = log.flushRolled()
  for (let file = 0; file < 3; file++) {
    await setImmediate()
    await commit()
    assert.deepEqual([log.flushedOffset, log.recoveryPoint], [4 + file, 1])
    syncs.shift()?.()
  }
  await flushed
  assert.equal(log.recoveryPoint, 5)
})

test('a rolled segment is fsynced before the next entry if the journal lacks some of its bytes', async () => {
  const { log, commit, changes } = await setUp()
  log.appendAsLeader(buildTestBatch(), 1, 0)
  log.roll(0)
  await commit()
  assert.deepEqual(syncsIn(changes), [`sync ${firstLog}`, 'sync logs/t-0'])
})

test('a truncated segment is fsynced before an entry that follows an offset gap', async () => {
  const { log, changes } = await setUp()
  log.truncateTo(1)
  log.appendAsFollower(buildTestBatch({ baseOffset: 2 ** 32, leaderEpoch: 2 }), 2)
  await log.commit()
  assert.deepEqual(syncsIn(changes), [`sync ${firstLog}`, 'sync logs/t-0'])
})

test('a roll and a truncation each cost one fsync of the directory', async () => {
  const { journal, log, commit, changes, markers } = await setUp()
  for (const change of [() => log.roll(0), () => log.truncateTo(3), () => log.truncateTo(3)]) {
    change()
    await commit(2)
    await commit(2)
    assert.deepEqual(syncsIn(changes), ['sync logs/t-0'])
  }
  assert.equal(journal.entries.join(' '), '1,1,1 2,0,1 2,1,1 3,0,1 3,1,1 4,0,1 4,1,1')
  await log.flushRolled()
  assert.deepEqual(markers(), [{ baseOffset: 3, id: { salt: 'aa', number: 4 }, limitBytes: Infinity }])
  await log.close()
  assert.deepEqual(markers(), [])
})

test('a truncation fences the entries first, and lowers a commit in progress', async () => {
  const { journal, log, commit, changes, markers } = await setUp()
  journal.outcome = async () => {
    await setImmediate()
    log.truncateTo(1)
    log.appendAsLeader(buildTestBatch({ records: 5 }), 2, 0)
    return true
  }
  await commit()
  assert.ok(log.flushedOffset <= 1)
  assert.equal(markers()[0]?.limitBytes, batchBytes)
  assert.match(changes.join(), /rename \S+journaled,.*truncate 0+\.log/)
})

test('a marker is removed after its segment, and before the name is reused', async () => {
  const { log, changes } = await setUp()
  log.truncateFullyAndStartAt(0)
  assert.match(changes.join(), /remove 0+\.log,.*remove \S+journaled,.*create 0+\.log/)
})

test('a commit is flushed if its marker cannot be created', async () => {
  const { disk, journal, log, commit } = await setUp()
  log.roll(0)
  for (const code of ['ENOSPC', 'EMFILE']) {
    disk.fault = (action, path) => (action === 'create' && path.endsWith('.journaled') ? code : null)
    await commit()
  }
  assert.deepEqual([log.flushedOffset, log.failure, journal.entries.length], [4, null, 1])
})

test('a failed entry fails the log, whose earlier entries are then never released', async () => {
  const { journal, log, commit } = await setUp()
  const error = new DiskError('EIO', 'journal', 'sync')
  journal.outcome = () => {
    throw error
  }
  await assert.rejects(commit(), error)
  assert.deepEqual([log.flushedOffset, log.failure], [2, error])
  log.abandon()
  await assert.rejects(journal.checkpoint(), error)
})

test('a checkpoint follows a log that is deleted meanwhile, and tolerates its erasure', async () => {
  const { disk, journal, log, changes } = await setUp()
  let path = ''
  log.abandon()
  disk.completion = () => Promise.resolve(void (path ||= log.deleteOnDisk()))
  await journal.checkpoint()
  assert.deepEqual(changes.slice(-3), [`sync ${path}/${firstLog}`, `sync ${path}`, 'sync logs'])
  disk.removeTree(path)
  await journal.checkpoint()
  assert.equal(changes.at(-1), 'sync logs')
})

test('loading fsyncs a marked segment before it removes the marker', async () => {
  const { world, log, changes } = await setUp()
  log.abandon()
  await world.open()
  assert.match(changes.join(), /sync 0+\.log,remove \S+journaled/)
})

test('a failed fsync of a closed log is final too', async () => {
  const { disk, journal, log } = await setUp()
  log.deleteOnDisk()
  disk.fault = () => 'ENOSPC'
  await assert.rejects(journal.checkpoint(), { code: 'ENOSPC' })
  disk.fault = () => null
  await assert.rejects(journal.checkpoint(), { code: 'EIO' })
})
