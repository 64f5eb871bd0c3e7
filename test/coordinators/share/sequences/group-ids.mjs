// All group types share one namespace of ids.
import * as groups from '../../groups/sequences/steps.mjs'
import { alterOffsets, deleteOffsets, describe, describeOffsets, join, leave, member } from './steps.mjs'

const offsetDelete = {
  call: 'offsetDelete',
  version: 0,
  body: { groupId: '@', topics: [{ name: 't4', partitions: [{ partitionIndex: 0 }] }] },
}
const otherRequests = [
  groups.join(),
  groups.sync({ memberId: 'a', generationId: 1 }),
  groups.beat({ memberId: 'a', generationId: 1 }),
  groups.leave([{ memberId: 'a' }]),
  groups.cjoin(),
  groups.cbeat({ memberEpoch: 1 }),
  groups.commit(),
  groups.fetch(),
  offsetDelete,
  groups.describe(),
  groups.cdescribe(),
  groups.list(),
]
const shareRequests = [
  join(),
  leave(),
  describe(),
  describeOffsets({ topics: null }),
  alterOffsets({ 0: 0 }, 't4'),
  deleteOffsets(['t4']),
  groups.list(),
]

export const groupIds = [
  { name: 'requests of other group types to a share group', steps: [...member(), ...otherRequests] },
  { name: 'requests of other group types to an empty share group', steps: [...member(), leave(), ...otherRequests] },
  { name: 'share requests to a consumer group', steps: [...groups.consumer(), ...shareRequests] },
  { name: 'share requests to an empty consumer group', steps: [...groups.consumer(), groups.cbeat({ memberEpoch: -1 }), ...shareRequests] },
  { name: 'share requests to a classic group', steps: [...groups.stable(), ...shareRequests] },
  { name: 'share requests to a group that only has committed offsets', steps: [groups.commit(), ...shareRequests] },
  { name: 'the id of a deleted share group is free', steps: [...member(), leave(), groups.remove(), groups.cjoin(), groups.list()] },
]
