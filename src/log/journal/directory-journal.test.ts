import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settle } from 'node:timers/promises'
import { DiskError, type Timer } from '../../base/ports.ts'
import { Prng } from '../../base/prng.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { FixedClock, silentLog } from '../../sim/log-world.ts'
import { type DiskAction, MemoryDisk } from '../../sim/memory-disk.ts'
import { DirectoryJournal } from './directory-journal.ts'
import { blockBytes, encodeHeader, ringPosition, scanJournal } from './format.ts'
import { journalFileName } from './files.ts'
import { type JournalLimits, journalLimitsOf } from './types.ts'
import { needsReplay } from './version-guard.ts'

const path = `data/${journalFileName}`
const capacityBytes = 8 * blockBytes

/** A journal and one log, whose checkpoint flushes the test controls. */
class World {
  readonly disk = new MemoryDisk()
  readonly clock = new FixedClock()
  readonly timers = new Set<() => void>()
  readonly failures: string[] = []
  readonly journal: DirectoryJournal
  onSync = (): Promise<void> => Promise.resolve()
  syncs = 0
  mayAllocate = true

  constructor(limits: Partial<JournalLimits> = {}) {
    this.disk.makeDirectory('data')
    this.disk.replaceSmallSync('data/meta.properties', 'version=1\n')
    this.disk.reboot()
    this.clock.after = (_delay, run): Timer => {
      this.timers.add(run)
      return { cancel: () => void this.timers.delete(run) }
    }
    this.journal = new DirectoryJournal(
      { clock: this.clock, disk: this.disk, log: silentLog },
      {
        directory: 'data',
        directoryId: () => 'id',
        limits: { ...journalLimitsOf(capacityBytes), activationCommits: 0, ...limits },
        mayAllocate: () => this.mayAllocate,
        onFailure: ({ code }) => void this.failures.push(code),
      },
    )
  }

  get files(): string {
    return `${this.disk.exists(path) ? 'journal' : 'none'}, version ${needsReplay(this.disk, 'data') ? 'J' : '1'}`
  }

  syncSegments(): Promise<void> {
    this.syncs++
    return this.onSync()
  }

  async fallBack(isOverlapping = false): Promise<this> {
    this.journal.onFallback(isOverlapping)
    await settle()
    return this
  }

  async append(text: string, id = this.journal.nextId()): Promise<boolean> {
    const file = this.disk.open('data/segment', { create: true })
    file.write(0, [Buffer.from(text)])
    return await this.journal.append(this, id, file, 0, text.length)
  }

  async runTimers(): Promise<void> {
    for (const run of this.timers) run()
    await settle()
  }

  failOn(failing: DiskAction, code: string, file = path): void {
    this.disk.fault = (action, at) => (action === failing && at === file ? code : null)
  }

  /** Collects the later changes of the journal's file. */
  watchFile(): DiskAction[] {
    const actions: DiskAction[] = []
    this.disk.onChange = (action, at) => {
      if (at === path) actions.push(action)
    }
    return actions
  }

  async scan(): Promise<{ entries: string[]; isDamaged: boolean }> {
    const entries: string[] = []
    const { damage } = await scanJournal(this.disk.open(path, { create: false }), (_id, _at, bytes) => void entries.push(String(bytes)))
    return { entries, isDamaged: damage !== null }
  }
}

test('only overlapping commits allocate a journal, and never one of size 0', async () => {
  for (const bytes of [capacityBytes + 1, 0]) {
    const world = new World({ activationCommits: 2, capacityBytes: bytes })
    for (let i = 0; i < 5; i++) await world.fallBack()
    await world.fallBack(true)
    assert.equal(world.files, 'none, version 1')
    await world.fallBack(true)
    assert.equal(world.files, bytes > 0 ? 'journal, version J' : 'none, version 1')
    assert.equal(world.timers.size, 0)
  }
})

test('the commits of one iteration share an fsync, and survive a power loss', async () => {
  const world = await new World().fallBack()
  const changes = world.watchFile()
  assert.deepEqual(await Promise.all(['a', 'b', 'c'].map((text) => world.append(text))), [true, true, true])
  assert.deepEqual(changes, ['write', 'sync'])
  assert.deepEqual(world.journal.counts, { commits: 3, groups: 1, fallbacks: 1 })
  world.disk.crash(new Prng(1))
  assert.deepEqual(await world.scan(), { entries: ['a', 'b', 'c'], isDamaged: false })
})

test('a large entry and a full group are refused', async () => {
  const world = await new World({ entryBytesMax: 3000, groupBytesMax: blockBytes }).fallBack()
  assert.deepEqual(await Promise.all([3001, 3000, 3000].map((bytes) => world.append('x'.repeat(bytes)))), [false, true, false])
})

test('an id stays valid in the next allocation, which has none of the earlier entries', async () => {
  const world = await new World().fallBack()
  const id = world.journal.nextId()
  for (const text of ['a', 'b']) await world.append(text, id)
  await world.journal.retire()
  world.clock.now += 1
  await world.fallBack()
  assert.equal(await world.append('c', id), true)
  assert.notDeepEqual(world.journal.nextId(), id)
  assert.deepEqual(await world.scan(), { entries: ['c'], isDamaged: false })
})

test('the timer durably erases freed groups, and spares those that have reused their space', async () => {
  for (let later = 0; later < 6; later++) {
    const world = await new World().fallBack()
    for (let i = 0; i < 11; i++) {
      await world.append('secret')
      await settle()
    }
    world.disk.completion = settle
    for (const run of world.timers) run()
    world.onSync = () => (world.syncs > 3 ? new Promise(() => undefined) : Promise.resolve())
    await settle()
    const entries = Array.from({ length: later }, (_, i) => `later ${i}`)
    for (const text of entries) assert.equal(await world.append(text), true)
    for (let i = 0; i < 10; i++) await settle()
    world.disk.crash(new Prng(later))
    assert.equal(world.disk.readSmall(path).includes('secret'), false)
    assert.deepEqual(await world.scan(), { entries, isDamaged: false })
  }
})

for (const [pace, pauseMs, diskBlocks, blocks] of [
  ['quickly grows to its limit', 0, 10_000, 32],
  ['quickly grows to 1 % of its disk', 0, 2_000, 20],
  ['slowly keeps its size', 2_000, 10_000, 8],
] as const) {
  test(`a ring that fills ${pace}`, async () => {
    const world = await new World({ capacityBytesMax: 32 * blockBytes }).fallBack()
    world.disk.spaceBytes = diskBlocks * blockBytes
    for (const letter of 'abcdefghi') {
      assert.equal(await world.append(letter), true)
      await settle()
      world.clock.now += pauseMs
    }
    world.disk.crash(new Prng(1))
    assert.equal(world.disk.sizeOf(path), ringPosition + blocks * blockBytes)
    assert.deepEqual(await world.scan(), { entries: ['i'], isDamaged: false })
  })
}

test('a larger ring takes no entry until its name is durable', async () => {
  const world = await new World({ capacityBytesMax: 32 * blockBytes }).fallBack()
  const changes: string[] = []
  world.disk.onChange = (action, at) => void changes.push(`${action} ${at}`)
  for (const letter of 'abcdefghi') {
    await world.append(letter)
    await settle()
  }
  const afterRename = changes.slice(changes.findIndex((it) => it.startsWith('rename')))
  assert.deepEqual(
    afterRename.filter((it) => it.startsWith('sync')),
    ['sync data', `sync ${path}`],
  )
})

test('a ring that cannot grow keeps working, and leaves no second file', async () => {
  const world = await new World({ capacityBytesMax: 32 * blockBytes }).fallBack()
  world.failOn('write', 'ENOSPC', `${path}.tmp`)
  for (const letter of 'abcdefghi') {
    assert.equal(await world.append(letter), true)
    await settle()
  }
  assert.deepEqual([world.disk.exists(`${path}.tmp`), world.failures], [false, []])
})

test('groups wrap around the ring, and the timer frees them', async () => {
  const world = await new World().fallBack()
  for (const letter of 'abcdefghi') {
    const text = letter.repeat(2 * blockBytes)
    await world.append(text)
    assert.deepEqual(await world.scan(), { entries: [text], isDamaged: false })
    await world.runTimers()
  }
  assert.deepEqual([world.syncs, world.timers.size], [9, 0])
})

test('a slow checkpoint frees nothing, and the next one covers the entries that came meanwhile', async () => {
  const world = await new World().fallBack()
  const waiting: (() => void)[] = []
  world.onSync = () => new Promise((resolve) => waiting.push(resolve))
  for (const letter of 'abcdefghi') {
    assert.equal(await world.append(letter), letter !== 'i')
    await settle()
  }
  for (const live of ['abcdefgh', 'efgh', '']) {
    assert.equal((await world.scan()).entries.join(''), live)
    waiting.shift()?.()
    await settle()
  }
})

for (const [task, files] of [
  ['checkpoint', 'journal, version J'],
  ['retire', 'none, version 1'],
] as const) {
  test(`${task} covers a waiting entry, and keeps it until a retry has flushed its log`, async () => {
    const world = await new World().fallBack()
    world.onSync = () => Promise.reject(new DiskError('EMFILE', 'data/segment', 'open'))
    const appended = world.append('a')
    await assert.rejects(world.journal[task](), { code: 'EMFILE' })
    assert.deepEqual([await appended, (await world.scan()).entries, world.files], [true, ['a'], 'journal, version J'])
    world.onSync = () => Promise.resolve()
    await world.runTimers()
    assert.deepEqual([world.syncs, world.files, world.failures, world.timers.size], [2, files, [], 0])
  })
}

for (const [action, code] of [
  ['write', 'EIO'],
  ['sync', 'EIO'],
  ['sync', 'ENOSPC'],
] as const) {
  test(`${code} from a ${action} fails the directory and keeps the journal`, async () => {
    const world = await new World().fallBack()
    world.failOn(action, code)
    await assert.rejects(world.append('a'), { code })
    world.disk.fault = () => null
    await assert.rejects(world.journal.retire(), { code })
    assert.deepEqual([world.failures, world.files], [[code], 'journal, version J'])
  })
}

test('a write without space falls back, and retires the journal', async () => {
  const world = await new World().fallBack()
  await world.append('a')
  world.failOn('write', 'ENOSPC')
  assert.equal(await world.append('b'), false)
  await settle()
  assert.deepEqual([world.syncs, world.failures, world.files], [1, [], 'none, version 1'])
})

for (const [action, code, file] of [
  ['create', 'EMFILE', path],
  ['write', 'ENOSPC', path],
  ['write', 'EACCES', 'data/meta.properties'],
] as const) {
  test(`an allocation that meets ${code} leaves nothing, and is repeated after a minute`, async () => {
    const world = new World()
    world.failOn(action, code, file)
    await world.fallBack()
    world.disk.fault = () => null
    await world.fallBack()
    assert.deepEqual([world.files, world.failures, world.disk.openFiles], ['none, version 1', [], 0])
    world.clock.now += 60_000
    await world.fallBack()
    assert.equal(await world.append('a'), true)
  })
}

test('retiring during the allocation leaves nothing', async () => {
  const world = new World()
  world.journal.onFallback(false)
  await world.journal.retire()
  assert.deepEqual([world.files, world.disk.openFiles], ['none, version 1', 0])
})

test('abandoning rejects a waiting commit and writes nothing', async () => {
  const world = await new World().fallBack()
  const appended = world.append('a')
  const { changes } = world.disk
  world.journal.abandon()
  await assert.rejects(appended, DiskError)
  assert.deepEqual([world.disk.changes, world.failures], [changes, []])
})

for (const [part, positions, entries, isDamaged] of [
  ['the last group', [ringPosition + 2 * blockBytes], ['a', 'b'], false],
  ['an earlier group', [ringPosition + blockBytes], ['a', 'c'], true],
  ['one header', [0], ['a', 'b', 'c'], false],
  ['both headers', [0, blockBytes], [], true],
  ['the file size', [ringPosition + capacityBytes], ['a', 'b', 'c'], true],
] as const) {
  test(`a change of ${part} is ${isDamaged ? '' : 'no '}damage`, async () => {
    const world = await new World().fallBack()
    for (const letter of 'abc') await world.append(letter)
    for (const at of positions) world.disk.open(path, { create: false }).write(at + 36, [Buffer.from('!')])
    assert.deepEqual(await world.scan(), { entries, isDamaged })
  })
}

test('a scan ignores groups with another salt, and refuses an unknown format', async () => {
  const world = await new World().fallBack()
  await world.append('a')
  const file = world.disk.open(path, { create: false })
  const header = encodeHeader({ salt: 'ab'.repeat(8), capacityBytes, start: 0 })
  file.write(0, [header, header])
  assert.deepEqual(await world.scan(), { entries: [], isDamaged: false })
  header.writeUInt32BE(2, 8)
  header.writeUInt32BE(crc32c(header.subarray(4)), 0)
  file.write(0, [header])
  await assert.rejects(world.scan(), /format version 2/)
})

test('no journal is allocated against the will of its directory, or on a nearly full disk', async () => {
  const [refused, full] = [new World(), new World()]
  refused.mayAllocate = false
  full.disk.spaceBytes = 3 * capacityBytes
  for (const world of [refused, full]) assert.equal((await world.fallBack()).files, 'none, version 1')
})

test('version=J implies an intact journal, wherever a power loss interrupts its allocation or deletion', async () => {
  for (let changes = 1, isDone = false; !isDone; changes++) {
    for (let seed = 1; seed <= 4; seed++) {
      const world = new World()
      world.disk.crashAfter(world.disk.changes + changes)
      await world.fallBack()
      isDone = await world.journal.retire().then(
        () => true,
        () => false,
      )
      world.disk.crash(new Prng(seed))
      if (needsReplay(world.disk, 'data')) assert.deepEqual(await world.scan(), { entries: [], isDamaged: false })
    }
  }
})

test('version=1 implies a journal without entries, which a later truncation would contradict', async () => {
  let remainingJournals = 0
  for (let changes = 1, isDone = false; !isDone; changes++) {
    for (let seed = 1; seed <= 4; seed++) {
      const world = await new World().fallBack()
      await world.append('a')
      world.disk.crashAfter(world.disk.changes + changes)
      isDone = await world.journal.retire().then(
        () => true,
        () => false,
      )
      world.disk.crash(new Prng(seed))
      if (world.files !== 'journal, version 1') continue
      remainingJournals += 1
      assert.deepEqual((await world.scan()).entries, [])
    }
  }
  assert.ok(remainingJournals > 0)
})

test('a journal stays required if its last checkpoint meets an I/O error', async () => {
  const world = await new World().fallBack()
  await world.append('a')
  world.failOn('write', 'EIO')
  await assert.rejects(world.journal.retire(), { code: 'EIO' })
  assert.deepEqual([world.files, world.failures], ['journal, version J', ['EIO']])
})

test('a checkpoint writes both headers, each with its own fsync', async () => {
  const world = await new World().fallBack()
  await world.append('a')
  const changes = world.watchFile()
  await world.journal.checkpoint('keep')
  assert.deepEqual(changes, ['write', 'sync', 'write', 'sync'])
})

test('a failed fsync of a segment fails the directory, and is not retried', async () => {
  const world = await new World().fallBack()
  await world.append('a')
  world.onSync = () => Promise.reject(new DiskError('EIO', 'data/segment', 'sync'))
  await assert.rejects(world.journal.checkpoint(), { code: 'EIO' })
  await world.runTimers()
  assert.deepEqual([world.failures, world.syncs, (await world.scan()).entries], [['EIO'], 1, ['a']])
})

test('releases do not enlarge a group beyond the free space of the ring', async () => {
  const world = await new World().fallBack()
  world.onSync = () => new Promise(() => undefined)
  for (const letter of 'abcdefg') await world.append(letter)
  const appended = world.append('h')
  for (let i = 0; i < blockBytes; i++) world.journal.release(world.journal.nextId())
  assert.equal(await appended, true)
  assert.equal((await world.scan()).entries.join(''), 'abcdefgh')
})

test('no group follows one that found no space', async () => {
  const world = await new World().fallBack()
  world.onSync = () => new Promise(() => undefined)
  await world.append('a')
  world.failOn('write', 'ENOSPC')
  await world.append('b')
  world.disk.fault = () => null
  const changes = world.watchFile()
  world.journal.release(world.journal.nextId())
  await settle()
  assert.deepEqual(changes, [])
})

test('a larger ring replaces the smaller one only after the last entries are durable in their segments', async () => {
  const world = await new World({ capacityBytesMax: 32 * blockBytes }).fallBack()
  const waiting: (() => void)[] = []
  for (const letter of 'abcdefghi') {
    if (letter === 'h') world.onSync = () => new Promise((resolve) => waiting.push(resolve))
    assert.equal(await world.append(letter), true)
    await settle()
  }
  for (const live of ['efghi', 'i', '']) {
    assert.equal((await world.scan()).entries.join(''), live)
    waiting.shift()?.()
    await settle()
  }
  assert.equal(world.disk.sizeOf(path), ringPosition + 32 * blockBytes)
})
