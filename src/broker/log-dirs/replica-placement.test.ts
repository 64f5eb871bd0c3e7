import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DIRECTORY_LOST, DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED, type PartitionImage } from '../../metadata/partition-image.ts'
import { chooseDirectory, type PlacementDirectory, directoryToReport } from './replica-placement.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAZQ'
const [idA, idB, gone] = ['BBBBBBBBBBBBBBBBBBBBBQ', 'CCCCCCCCCCCCCCCCCCCCCQ', 'DDDDDDDDDDDDDDDDDDDDDQ']

const logDir = (directoryId: string, ...names: readonly string[]): PlacementDirectory => ({
  identity: { directoryId },
  logs: new Map(names.map((name) => [name, { logEndOffset: 0 }])),
  isFull: false,
  holds: (name) => names.includes(name),
})

function partition(directory: string, isr: readonly number[] = [2]): PartitionImage {
  return {
    topicId,
    partition: 0,
    replicas: [1, 2],
    isr,
    eligibleLeaderReplicas: [],
    leader: 2,
    leaderEpoch: 1,
    partitionEpoch: 1,
    leaderRecoveryState: 0,
    addingReplicas: [],
    removingReplicas: [],
    directories: [directory, gone],
  } as unknown as PartitionImage
}

const choose = (
  state: PartitionImage,
  healthy: readonly PlacementDirectory[],
  failed: readonly PlacementDirectory[] = [],
  hasUnknownDirectories = false,
) => chooseDirectory(state, 1, 't-0', healthy, failed, hasUnknownDirectories)

test('without an assigned directory, a log with records wins over an empty one', () => {
  const used = { ...logDir(idB, 't-0'), logs: new Map([['t-0', { logEndOffset: 1 }]]) }
  assert.equal(choose(partition(DIRECTORY_UNASSIGNED), [logDir(idA, 't-0'), used]), used)
})

test('a replica opens in the directory with its log, else in the assigned one, else in the one with the fewest logs', () => {
  const [a, b] = [logDir(idA), logDir(idB, 't-0', 'u-0')]
  for (const assigned of [DIRECTORY_UNASSIGNED, DIRECTORY_MIGRATING, idA, idB, gone]) assert.equal(choose(partition(assigned), [a, b]), b)
  const [c, d] = [logDir(idA, 'u-0'), logDir(idB)]
  assert.equal(choose(partition(idA), [c, d]), c)
  assert.equal(choose(partition(DIRECTORY_UNASSIGNED), [c, d]), d)
  assert.equal(choose(partition(DIRECTORY_UNASSIGNED), [c, { ...d, isFull: true }]), c, 'a directory with free space is preferred')
  const [e, f] = [logDir(idA, 't-0'), logDir(idB, 't-0')]
  assert.equal(choose(partition(idB), [e, f]), f, 'if two directories hold a log, the assigned one wins')
})

test('a replica in a failed directory stays offline, even if the id of that directory is unknown', () => {
  assert.equal(choose(partition(idB), [logDir(idA)], [logDir(idB, 't-0')]), 'offline')
  assert.equal(choose(partition(gone), [logDir(idA)], [], true), 'offline')
  assert.equal(choose(partition(DIRECTORY_UNASSIGNED), [logDir(idA)], [], true) === 'offline', false)
})

test('an ISR member whose directory is gone gets no empty or older log; a replica marked LOST reuses its own log', () => {
  const older = logDir(idA, 't-0')
  assert.equal(choose(partition(gone, [1]), [older]), 'lost')
  assert.equal(choose(partition(DIRECTORY_LOST, [1]), [logDir(idA)]), 'lost')
  assert.equal(choose(partition(DIRECTORY_LOST, [1]), [older]), older)
  assert.equal(choose(partition(gone, [2]), [older]), older, 'a replica outside the ISR catches up before it joins')
})

test('a wrong or missing assignment is reported, except for a lost replica that has not caught up', () => {
  const own = [logDir(idA), logDir(idB)]
  const report = (assigned: string, isr?: readonly number[]) => directoryToReport(partition(assigned, isr), 1, idA, own)
  assert.deepEqual([report(idA), report(idB), report(DIRECTORY_UNASSIGNED), report(DIRECTORY_MIGRATING)], [null, idA, idA, idA])
  assert.deepEqual([report(DIRECTORY_LOST), report(DIRECTORY_LOST, [1]), report(gone), report(gone, [1])], [null, idA, null, idA])
})
