import { truncated } from '../../../base/log-text.ts'
import type { Clock } from '../../../base/ports.ts'
import type { Millis, Offset, Timestamp } from '../../../base/units.ts'
import { checkRestoreField } from '../../../protocol/deleted-topics.ts'
import { isInternalTopic, SCHEMAS_TOPIC } from '../../../protocol/internal-topics.ts'
import { mirroredOffsetsField } from '../../../protocol/mirrored-offsets.ts'
import type { RequestContext, RequestOf } from '../handlers.ts'
import { isNodeClientId, senderKindOf } from '../../../protocol/senders.ts'
import type { JoinedResets } from './joined-resets.ts'
import type { AuditedApi } from './unaudited-apis.ts'

/** A consumer that assigns its own partitions commits exactly like an offset reset. Only its repetition distinguishes it. */
export const auditedCommitsPerSeries = 3
const seriesGapMs: Millis = 60_000
const seriesMax = 10_000
const subjectCharsMax = 200

export type RoutineChecks = { readonly [Name in AuditedApi]?: (request: RequestOf<Name>, context: RequestContext) => boolean }

interface StoredOffsets {
  get(partition: number): { readonly offset: Offset; readonly commitTimestamp: Timestamp } | null
}

export interface InheritedOffsets {
  /** By topic. Null unless this broker has taken over the group at or after `since`. */
  inheritedOffsets(groupId: string, since: Millis): ReadonlyMap<string, StoredOffsets> | null
}

interface RoutineDeps {
  readonly clock: Clock
  readonly resets: JoinedResets
  readonly groups: InheritedOffsets | undefined
  readonly topicName: (id: string) => string
  readonly hasNodeRights: (context: RequestContext) => boolean
}

/** A new coordinator has not seen a consumer's series of commits. The stored offsets show it: they are recent, and none goes back. */
function resumesSeries({ clock, groups, topicName }: RoutineDeps, { groupId, topics }: RequestOf<'offsetCommit'>): boolean {
  const inherited = groups?.inheritedOffsets(groupId, clock.mono() - seriesGapMs) ?? null
  if (inherited === null) return false
  const commits = topics.flatMap(({ name, topicId, partitions }) =>
    partitions.map((it) => ({
      offset: it.committedOffset,
      stored: inherited.get(name || topicName(topicId))?.get(it.partitionIndex) ?? null,
    })),
  )
  const isRecent = commits.some(({ stored }) => stored !== null && clock.wall() - stored.commitTimestamp < seriesGapMs)
  return isRecent && commits.every(({ offset, stored }) => stored !== null && offset >= stored.offset)
}

/**
 * Recognizes the requests of audited APIs that belong to the ordinary work of consumers and nodes. Any client can send a node's client id, so
 * the id counts only with a node's rights, and only for requests that nodes send routinely.
 */
export function routineChecks(deps: RoutineDeps): RoutineChecks {
  const { clock, resets, hasNodeRights } = deps
  const isNode = (context: RequestContext): boolean => isNodeClientId(context.clientId) && hasNodeRights(context)
  const series = new Map<string, { count: number; lastAt: Millis }>()
  const continuesSeries = (subject: string, { connection }: RequestContext): boolean => {
    const key = `${connection.id} ${truncated(subject, subjectCharsMax)}`
    const now = clock.mono()
    const last = series.get(key)
    const count = last !== undefined && now - last.lastAt < seriesGapMs ? last.count + 1 : 1
    series.delete(key)
    series.set(key, { count, lastAt: now })
    if (series.size > seriesMax) series.delete(series.keys().next().value ?? key)
    return count > auditedCommitsPerSeries
  }
  return {
    offsetCommit(request, context) {
      if (request.generationIdOrMemberEpoch >= 0) return !resets.isReset(request, context.connection)
      if (mirroredOffsetsField.read(request) !== null && isNode(context)) return true
      return !isAdminClient(context) && (continuesSeries(`group ${request.groupId}`, context) || resumesSeries(deps, request))
    },
    // Kafka Streams purges its repartition topics every 30 seconds.
    deleteRecords: ({ topics }, context) =>
      topics.every((it) => it.name.endsWith('-repartition')) && !isAdminClient(context) && continuesSeries('purge', context),
    alterShareGroupOffsets: (request, context) => mirroredOffsetsField.read(request) !== null && isNode(context),
    // A member that leaves names itself by its member id. Kafka's admin client gives the reason "member was removed by an admin".
    leaveGroup: ({ members }, context) =>
      !isKafkaAdminClient(context) && members.every((it) => it.memberId !== '' && it.reason?.endsWith('by an admin') !== true),
    writeTxnMarkers: (_request, context) => isNode(context),
    createTopics: ({ topics }, context) =>
      context.isForwarded !== true &&
      topics.every((it) => isInternalTopic(it.name) || it.name === SCHEMAS_TOPIC || checkRestoreField.read(it) !== null) &&
      isNode(context),
  }
}

function isAdminClient(context: RequestContext): boolean {
  return senderKindOf(context.clientId) === 'tool' || isKafkaAdminClient(context)
}

function isKafkaAdminClient({ clientId }: RequestContext): boolean {
  return clientId.startsWith('adminclient-')
}
