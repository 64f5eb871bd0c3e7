import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_NODE, type NodeId } from '../../../base/units.ts'
import { noLastIsr } from '../../../metadata/last-isr.ts'
import { newRecord } from '../../../metadata/new-record.ts'
import { DIRECTORY_UNASSIGNED, partitionAfter, type PartitionImage, RECOVERED } from '../../../metadata/partition-image.ts'
import { type ChangeContext, partitionChange, type PartitionTarget } from './partition-change.ts'

function partitionWith(fields: Partial<PartitionImage>): PartitionImage {
  const { replicas = [1, 2, 3], isr = replicas } = fields
  return {
    topicId: 'AAAAAAAAAAAAAAAAAAAAeA',
    partition: 0,
    replicas,
    isr,
    addingReplicas: [],
    removingReplicas: [],
    leader: isr[0] ?? NO_NODE,
    leaderRecoveryState: RECOVERED,
    leaderEpoch: 0,
    partitionEpoch: 0,
    directories: replicas.map(() => DIRECTORY_UNASSIGNED),
    eligibleLeaderReplicas: [],
    lastKnownElr: [],
    lastIsr: noLastIsr,
    uncleanEpoch: -1,
    lossyEpoch: -1,
    ...fields,
  }
}

const healthy: ChangeContext = {
  metadataVersion: 30,
  isActive: () => true,
  isExcluded: () => false,
  isInMaintenance: () => false,
  hasReplica: () => true,
  hostOf: (broker) => broker,
  chooseLeader: (candidates) => candidates[0],
  minIsr: 2,
  elrEnabled: true,
  tracksLastIsr: false,
  hasHeartbeat: () => true,
  comparesLogs: () => false,
  directoryFor: () => DIRECTORY_UNASSIGNED,
}

/** The partition after the change; the same object if there is none. */
function changed(partition: PartitionImage, target: PartitionTarget, cluster: Partial<ChangeContext> = {}): PartitionImage {
  const context = { ...healthy, ...cluster }
  const draft = partitionChange(partition, target, context)
  return draft === null ? partition : partitionAfter(partition, newRecord('partitionChange', context.metadataVersion, draft).message)
}

function oneOf(...brokers: NodeId[]): (broker: NodeId) => boolean {
  return (broker) => brokers.includes(broker)
}

/** Replica 4 replaces replica 1, and the other two lag. */
const moving = { replicas: [4, 2, 3, 1], addingReplicas: [4], removingReplicas: [1], isr: [1, 4] }

test('a reassignment keeps the second copy of the records when its broker leaves the ISR', () => {
  const fenced = changed(partitionWith(moving), { isr: [4] }, { elrEnabled: false, isActive: oneOf(4) })
  assert.deepEqual(fenced.replicas, moving.replicas)
  const afterPowerLoss = changed(partitionWith(moving), { isr: [4], lossy: [1], flushed: 'claimed' }, { isActive: oneOf(4) })
  assert.deepEqual(afterPowerLoss.replicas, moving.replicas)
  assert.deepEqual(changed(fenced, { isr: [4, 2] }, { elrEnabled: false }).replicas, [4, 2, 3])
})

test('a reassignment removes no replica whose log may be the most complete one', () => {
  const cluster = { elrEnabled: false, minIsr: 1, comparesLogs: () => true }
  const away = partitionWith({ ...moving, isr: [4], leader: NO_NODE })
  const inDoubt = { ...away, lastKnownElr: [4] }
  assert.equal(changed(inDoubt, {}, cluster), inDoubt)
  for (const partition of [away, inDoubt]) {
    const { leader, replicas } = changed(partition, { mostComplete: 1 }, cluster)
    assert.deepEqual([leader, replicas], [1, moving.replicas])
  }
})

test('a stored ISR member that is not a replica leaves the ISR, and never leads (KAFKA-9672)', () => {
  const stored = partitionWith({ isr: [9, 1, 2] })
  const { leader, isr } = changed(stored, {})
  assert.deepEqual([leader, isr], [1, [1, 2]])
  const alone = changed(partitionWith({ isr: [9] }), {}, { elrEnabled: false })
  assert.deepEqual([alone.leader, alone.isr], [NO_NODE, [9]])
})
