import * as v from 'valibot'
import { progressStates } from '../../../base/consumer-lag.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import { likelyEpochUnit, readPosition } from '../../arguments/positions.ts'
import { ranges } from '../../../client/arguments/values.ts'
import { deleteGroup } from '../../groups/delete-group.ts'
import { deleteOffsets } from '../../groups/delete-offsets.ts'
import { deletedOffsets, offsetsCount } from '../../groups/deleted-offsets.ts'
import { describeGroupWithLag } from '../../groups/group-lag.ts'
import { groupSortKeys, listGroupPage } from '../../groups/group-page.ts'
import { applyReset, planReset, planSkip, type ResetPlan, withinPreview } from '../../groups/reset-offsets.ts'
import { countBound } from '../../loss/bound.ts'
import { stringBytesMax } from '../../../protocol/writer.ts'
import { commandLine, withOperand } from './command.ts'
import { accepted } from './input.ts'
import { previewedBound, refusingQuery } from './record-loss.ts'
import { booleanParam, change, described, integerField, pageParams, route, type Shape } from './route.ts'
import { ownerQueue, topicName } from './topics.ts'

const positionCharsMax = 100

const params = v.object({ groupId: v.pipe(v.string(), v.maxBytes(stringBytesMax)) })
const numberOrNull = v.nullable(v.number())

const lagQualifiers = {
  uncommittedLag: described(v.number(), 'The part of `lag` in partitions without a committed offset, counted from the log start.'),
  unknownLagPartitions: described(v.number(), 'The number of partitions whose lag is unknown.'),
  blockedPartitions: described(
    v.number(),
    'The number of partitions that the group reads, and in which a record has waited too long for a commit.',
  ),
  stoppedPartitions: described(v.number(), 'The number of partitions with such a record that no member reads.'),
}

export const mayHideGroups = described(v.boolean(), "The user's rights may hide further groups, or the topics and lag of listed ones.")

const groupList = v.object({
  groups: v.array(
    v.object({
      groupId: v.string(),
      type: v.string(),
      state: v.string(),
      protocolType: v.string(),
      coordinator: v.number(),
      queue: ownerQueue,
      topics: v.pipe(v.array(v.string()), v.description('The topics that are assigned or have committed offsets.')),
      lag: v.pipe(numberOrNull, v.description('In records. Null if no partition has a known lag, or if a broker does not respond.')),
      ...lagQualifiers,
      unknownProgressPartitions: described(
        v.number(),
        'The number of partitions with lag that may be blocked or stopped, as after a change of coordinator.',
      ),
    }),
  ),
  total: v.pipe(v.number(), v.description('The groups that match, on all pages.')),
  unavailableBrokers: v.pipe(v.array(v.number()), v.description('The groups that these brokers coordinate may be missing.')),
  mayHideGroups,
})
export type GroupList = Shape<typeof groupList>

const group = v.object({
  groupId: v.string(),
  type: v.string(),
  state: v.string(),
  protocolType: v.string(),
  assignor: v.nullable(v.string()),
  lag: described(v.number(), 'In records, summed over the partitions whose lag is known.'),
  ...lagQualifiers,
  members: v.array(
    v.object({
      memberId: v.string(),
      instanceId: v.nullable(v.string()),
      clientId: v.string(),
      host: v.string(),
      assignment: v.array(v.object({ topic: v.string(), partitions: v.array(v.number()) })),
      tasks: v.optional(
        v.pipe(v.object({ active: v.array(v.string()), standby: v.array(v.string()) }), v.description('Only in a streams group.')),
      ),
    }),
  ),
  partitions: v.array(
    v.object({
      topic: v.string(),
      partition: v.number(),
      committedOffset: v.pipe(numberOrNull, v.description('In a share group, the start offset.')),
      endOffset: numberOrNull,
      lag: numberOrNull,
      lagSeconds: v.pipe(numberOrNull, v.description('The age of the first unread record. Null without READ on the topic.')),
      nextOffset: described(numberOrNull, 'The first uncommitted record. Null without lag.'),
      progress: described(v.nullable(v.picklist(progressStates)), 'Null if unknown, and in a share group.'),
      waitingSeconds: described(numberOrNull, 'How long the coordinator has observed that record without a new commit.'),
      deletedOffsets: described(v.number(), 'The offsets after the commit that were deleted before the group read them.'),
      memberId: v.pipe(v.nullable(v.string()), v.description('Null in a share group, whose members read the same partitions.')),
      error: v.pipe(v.nullable(v.string()), v.description('Why the end offset is unknown.')),
    }),
  ),
})
export type Group = Shape<typeof group>

/** Ignoring the singular of `field` would reset more offsets than the caller meant. */
const misspellingOf = (field: string) => v.pipe(v.optional(v.never(`Use '${field}'`)), v.description(`Refused. Use \`${field}\`.`))

const resetRequest = v.object({
  to: described(
    v.union([v.pipe(v.string(), v.maxLength(positionCharsMax)), v.number()]),
    'A position as for `odradek group reset --to`, such as start, end, 1200 or 15m. Or offset, time, shift or skip, with `value`.',
  ),
  value: v.optional(
    described(
      integerField(Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER),
      'The offset, the time in milliseconds since 1970, the number to add to each committed offset, or the `nextOffset` to skip.',
    ),
  ),
  bound: described(
    v.optional(
      v.array(
        v.object({ topic: topicName, partition: integerField(...ranges.partition), newOffset: integerField(0, Number.MAX_SAFE_INTEGER) }),
      ),
    ),
    "The preview's `changes`. No offset goes beyond its `newOffset`, and no other partition changes.",
  ),
  topic: misspellingOf('topics'),
  topics: v.optional(
    v.pipe(
      v.array(
        v.object({
          topic: topicName,
          partition: misspellingOf('partitions'),
          partitions: v.optional(v.pipe(v.array(integerField(...ranges.partition)), v.minLength(1))),
        }),
      ),
      v.description('Default: the partitions with committed offsets.'),
    ),
    [],
  ),
})

/** Counted from offsets, so they include transaction markers and compacted records. */
const resetCounts = { skipped: v.number(), readAgain: v.number() }
const resetResult = v.object({
  changes: v.array(
    v.object({
      topic: v.string(),
      partition: v.number(),
      committedOffset: numberOrNull,
      newOffset: v.number(),
      endOffset: v.number(),
      ...resetCounts,
    }),
  ),
  ...resetCounts,
})
const offsetReset = v.object({ command: v.string(), ...resetResult.entries })
export type OffsetReset = Shape<typeof offsetReset>

const groupDeletion = v.object({ command: v.string(), offsetCount: v.number(), topics: v.array(v.string()), bound: previewedBound })
export type GroupDeletion = Shape<typeof groupDeletion>

/** The value of the command's `--to`, `--shift-by` or `--skip`. */
function targetOf({ to, value }: Shape<typeof resetRequest>): string | number {
  if (to !== 'offset' && to !== 'time' && to !== 'shift' && to !== 'skip') return to
  if (value === undefined) throw new AdminError('INVALID_ARGUMENT', `A reset with to=${to} needs a value.`)
  if (value < 0 && to !== 'shift') throw new AdminError('INVALID_ARGUMENT', `The ${to} must not be negative.`)
  if (to !== 'time') return value
  const unit = likelyEpochUnit(value)
  if (unit !== 'milliseconds')
    throw new AdminError('INVALID_ARGUMENT', `The time must be milliseconds since 1970, but ${value} looks like ${unit}.`)
  return `@${value}`
}

function resetOptions(body: Shape<typeof resetRequest>): string[] {
  const selections = body.topics.flatMap(({ topic, partitions }) => ['--topic', partitions ? `${topic}:${partitions.join(',')}` : topic])
  return [
    ...(body.to === 'shift' ? [`--shift-by=${targetOf(body)}`] : [body.to === 'skip' ? '--skip' : '--to', String(targetOf(body))]),
    ...selections,
  ]
}

function plan(admin: AdminClient, groupId: string, body: Shape<typeof resetRequest>): Promise<ResetPlan> {
  if (body.to === 'skip') return planSkip(admin, groupId, Number(targetOf(body)), body.topics)
  if (body.to === 'shift') return planReset(admin, groupId, { type: 'shift', by: Number(targetOf(body)) }, body.topics)
  return planReset(admin, groupId, accepted('to', readPosition(targetOf(body), admin.ports.clock.wall())), body.topics)
}

function resultOf(reset: ResetPlan): Shape<typeof resetResult> {
  const changes = reset.changes.map(({ logStartOffset, ...it }) => {
    // A committed offset may lie outside the log, where there are no records to skip.
    const distance = it.newOffset - Math.max(logStartOffset, Math.min(it.endOffset, it.committedOffset ?? it.newOffset))
    return { ...it, skipped: Math.max(0, distance), readAgain: Math.max(0, -distance) }
  })
  const total = (key: 'skipped' | 'readAgain'): number => changes.reduce((sum, it) => sum + it[key], 0)
  return { changes, skipped: total('skipped'), readAgain: total('readAgain') }
}

export const groupRoutes = [
  route({
    id: 'listGroups',
    method: 'GET',
    path: '/groups',
    summary: 'List one page of the groups, with their lag.',
    query: v.object({
      ...pageParams(groupSortKeys),
      includeQueueParts: v.optional(booleanParam, 'true'),
      topic: v.optional(v.pipe(topicName, v.description('Only groups that read this topic, and only their lag on it.'))),
    }),
    response: groupList,
    handle: ({ admin }, { query }) => listGroupPage(admin, query),
  }),
  route({
    id: 'getGroup',
    method: 'GET',
    path: '/groups/{groupId}',
    summary: "Describe a group's members, and its lag on each partition.",
    params,
    response: group,
    handle: ({ admin }, { params: { groupId } }) => describeGroupWithLag(admin, groupId),
  }),
  change({
    id: 'resetGroupOffsets',
    method: 'POST',
    path: '/groups/{groupId}/reset',
    summary: 'Move the committed offsets of a group that has no members.',
    params,
    body: resetRequest,
    audit: ({ body }) => resetOptions(body).join(' '),
    impact: offsetReset,
    response: resetResult,
    preview: async (context, { params: { groupId }, body }) => {
      return {
        command: commandLine(context, ['group', 'reset', ...withOperand(groupId, [...resetOptions(body), '--execute'])]),
        ...resultOf(await plan(context.admin, groupId, body)),
      }
    },
    apply: async ({ admin }, { params: { groupId }, body }) => {
      const reset = withinPreview(await plan(admin, groupId, body), body.bound)
      await applyReset(admin, reset)
      return resultOf(reset)
    },
  }),
  change({
    id: 'deleteGroupOffsets',
    method: 'DELETE',
    path: '/groups/{groupId}/offsets/{topic}',
    summary: "Delete a group's offsets in a topic that no member reads.",
    params: v.object({ ...params.entries, topic: topicName }),
    query: refusingQuery,
    impact: groupDeletion,
    response: v.object({ offsetCount: v.number() }),
    preview: async (context, { params: { groupId, topic } }) => {
      const offsetCount = await deleteOffsets(context.admin, groupId, topic, { validateOnly: true })
      const command = commandLine(context, ['group', 'delete', ...withOperand(groupId, ['--topic', topic])])
      return { command, offsetCount, topics: [topic], bound: countBound(offsetsCount(offsetCount)) }
    },
    apply: async ({ admin }, { params: { groupId, topic }, query: { bound } }) => ({
      offsetCount: await deleteOffsets(admin, groupId, topic, { bound }),
    }),
  }),
  change({
    id: 'deleteGroup',
    method: 'DELETE',
    path: '/groups/{groupId}',
    summary: 'Delete a group that has no members, with its committed offsets.',
    params,
    query: refusingQuery,
    impact: groupDeletion,
    response: v.object({ groupId: v.string() }),
    preview: async (context, { params: { groupId } }) => {
      await deleteGroup(context.admin, groupId, { validateOnly: true })
      const offsets = await deletedOffsets(context.admin, groupId)
      return {
        command: commandLine(context, ['group', 'delete', ...withOperand(groupId)]),
        offsetCount: offsets.length,
        topics: [...new Set(offsets.map((it) => it.topic))].sort(),
        bound: countBound(offsetsCount(offsets.length)),
      }
    },
    apply: async ({ admin }, { params: { groupId }, query: { bound } }) => {
      await deleteGroup(admin, groupId, { bound })
      return { groupId }
    },
  }),
]
