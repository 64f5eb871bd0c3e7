import { check } from '../../../network/client/admin-error.ts'
import { forEachCoordinator } from '../../../network/client/copied-offsets.ts'
import { withinLog } from '../../../network/client/share-progress.ts'
import { apis } from '../../../protocol/apis.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { truncatedTopicsField } from '../../../protocol/mirrored-offsets.ts'
import { SourceError } from '../source-error.ts'
import { oneAttempt } from './cluster-state.ts'
import { commitGroupOffsets, listGroups, readGroupOffsets } from './group-offsets.ts'
import type { Round } from './round.ts'

/** Moves every local group back to the truncation, whether or not the link selects it. It would otherwise skip the source's records there. */
export async function rewindGroups(round: Round): Promise<void> {
  const coordinators = () => round.context.view.image.topics.byName(OFFSETS_TOPIC)?.partitions ?? []
  const epochs = coordinators().map((it) => it?.leaderEpoch)
  await removeMembers(round)
  await lowerOffsets(round)
  // No broker lists a group whose coordinator is offline or moves during the listing.
  if (coordinators().some((it, index) => it === undefined || it.leader < 0 || it.leaderEpoch !== epochs[index]))
    throw new SourceError('waiting', 'The truncation waits for the group coordinators.')
}

/** Members that have moved to the other site would block the copy of their offsets, and their own return. Live members rejoin. */
async function removeMembers({ context: { local }, topics }: Round): Promise<void> {
  const { brokers } = await local.metadata([])
  const listed = await Promise.all(brokers.map((it) => listGroups(local, it.nodeId)))
  const active = listed.flat().flatMap((it) => (it.groupState === 'Empty' ? [] : [it.groupId]))
  const truncated = truncatedTopicsField.write({ topics: topics.map((it) => it.name) })
  await forEachCoordinator(local, active, async (groupId, coordinator) => {
    const { errorCode } = await local.toBroker(coordinator, apis.leaveGroup, { groupId, members: [], ...truncated }, oneAttempt)
    check(errorCode, `remove the members of group ${groupId}`)
  })
}

async function lowerOffsets({ context, topics }: Round): Promise<void> {
  const { offsets, error } = await readGroupOffsets(context.local, topics, { selects: () => true, includesShareGroups: true })
  if (error !== null) throw error
  const ends = new Map(topics.map((it) => [it.name, it.mirror.truncateTo]))
  const lowered = offsets.flatMap((it) => {
    const kept = withinLog(it, ends.get(it.topic)?.[it.partition] ?? Infinity)
    // A share group may have acknowledged truncated records above its start offset. The link then copies the source's finished ranges.
    return kept.offset < it.offset || kept.metadata !== it.metadata || it.isShare === true ? [kept] : []
  })
  const [group] = (await commitGroupOffsets(context, topics, lowered)).keys()
  if (group !== undefined)
    throw new SourceError('waiting', `The truncation waits for the members of group ${JSON.stringify(group)} to stop.`)
}
