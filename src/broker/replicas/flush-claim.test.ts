import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeChecked } from '../../log/directory/checked-file.ts'
import { flushClaimField } from '../../protocol/log-end-fields.ts'
import { FixedClock, silentLog } from '../../sim/log-world.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { flushClaimFileName, FlushClaimKeeper } from './flush-claim.ts'

const earlierRun = 'AAAAAAAAAAAAAAAAAAAAAQ'
const thisRun = 'AAAAAAAAAAAAAAAAAAAAAg'
const claimPath = `first/${flushClaimFileName}`

/** The first directory has a log and a claim. The second has no claim, and only logs that could not open. */
function setUp(closedLogs: number) {
  const disk = new MemoryDisk()
  const directories = [
    { path: 'first', failure: null, logs: { size: 1 }, closed: { size: 0 } },
    { path: 'second', failure: null, logs: { size: 0 }, closed: { size: closedLogs } },
  ]
  for (const { path } of directories) disk.makeDirectory(path)
  disk.replaceSmallSync(claimPath, encodeChecked(flushClaimField.schema, { incarnationIds: [earlierRun], unflushedTopicIds: [] }))
  const context = { ports: { disk, clock: new FixedClock(), log: silentLog }, directories, settings: { onInvalidated: () => undefined } }
  return { disk, keeper: new FlushClaimKeeper(context as unknown as ConstructorParameters<typeof FlushClaimKeeper>[0], () => undefined) }
}

test("one directory's claim does not cover another's logs that have not opened yet", async () => {
  assert.deepEqual((await setUp(0).keeper.load(thisRun, false)).incarnationIds, [earlierRun])
  assert.deepEqual((await setUp(1).keeper.load(thisRun, false)).incarnationIds, [])
})

test('a start that finds damage also removes a claim that it cannot read', async () => {
  const { disk, keeper } = setUp(0)
  disk.readFault = () => 'EIO'
  await keeper.load(thisRun, true)
  assert.equal(disk.exists(claimPath), false)
})

test('a start that finds damage inherits no claim, and removes it', async () => {
  const { disk, keeper } = setUp(0)
  assert.deepEqual((await keeper.load(thisRun, true)).incarnationIds, [])
  assert.equal(disk.exists(claimPath), false)
})
