import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_NODE } from '../../base/units.ts'
import { ClusterImage } from '../../metadata/image.ts'
import { newRecord } from '../../metadata/new-record.ts'
import { type PartitionImage, uncleanEpochTag } from '../../metadata/partition-image.ts'
import type { ListedSetAside } from '../../protocol/set-aside.ts'
import { SetAsideManager } from './set-aside-manager.ts'

type Deps = ConstructorParameters<typeof SetAsideManager>
type Placement = Pick<PartitionImage, 'leader' | 'replicas' | 'isr'>

const topicId = 'dG9waWMtdG9waWMtdG9waQ'

/** Broker 1 has a corrupt copy from epoch 1. The election of epoch 2 lacked one replica's log, and showed no loss. */
function severityOfCopy(placement: Placement): 'warning' | 'problem' {
  const image = new ClusterImage()
  const epochs = { leaderEpoch: 3, partitionEpoch: 3, ...uncleanEpochTag(2, 0) }
  image.apply(newRecord('topic', 30, { name: 't', topicId }))
  image.apply(newRecord('partition', 30, { topicId, partitionId: 0, removingReplicas: [], addingReplicas: [], ...placement, ...epochs }))
  const context = { config: { nodeId: 1 }, view: { image, isSuspended: false } } as Deps[0]
  const copy = { topicId, partition: 0, reason: 'corrupt', lastEpoch: 1, isReplaced: false } as ListedSetAside
  const [undecided] = new SetAsideManager(context, {} as Deps[1]).undecided([copy])
  assert.ok(undecided !== undefined)
  return undecided.isWarning ? 'warning' : 'problem'
}

test('a copy from before an election without loss is only a warning if its replica is in sync or has moved away', () => {
  assert.equal(severityOfCopy({ leader: 2, replicas: [1, 2, 3], isr: [1, 2] }), 'warning')
  assert.equal(severityOfCopy({ leader: 2, replicas: [2, 3], isr: [2] }), 'warning')
})

test('a copy from before an election without loss is a problem while no complete replica replaces it', () => {
  assert.equal(severityOfCopy({ leader: 2, replicas: [1, 2, 3], isr: [2, 3] }), 'problem')
  assert.equal(severityOfCopy({ leader: NO_NODE, replicas: [1, 2, 3], isr: [1] }), 'problem')
  assert.equal(severityOfCopy({ leader: NO_NODE, replicas: [2, 3], isr: [2] }), 'problem')
})
