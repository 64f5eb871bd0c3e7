// The committed offsets that the deletion of a group, or of its offsets in some topics, takes.
import type { TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { counted } from '../counted.ts'
import type { Count, LossBound } from '../loss/bound.ts'
import { describeGroup } from './describe-group.ts'
import { committedOffsets } from './group-lag.ts'

export interface DeletionOptions {
  readonly validateOnly?: boolean
  /** The count bound of the preview's `offsetsCount`. */
  readonly bound?: LossBound | undefined
}

export async function deletedOffsets(client: AdminClient, groupId: string, topics?: readonly string[]): Promise<TopicPartition[]> {
  return (await committedOffsets(client, await describeGroup(client, groupId))).filter((it) => topics?.includes(it.topic) ?? true)
}

/** For a count bound. An offset is a record of the coordinator's log. */
export function offsetsCount(offsets: number): Count {
  return { records: offsets, laterRecords: 0, uncounted: [], message: `The deletion removes ${counted(offsets, 'offset')}.` }
}
