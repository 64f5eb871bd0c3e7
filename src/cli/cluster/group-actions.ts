import { AdminError } from '../../network/client/admin-error.ts'
import { deleteGroup } from '../../admin/groups/delete-group.ts'
import { deleteOffsets } from '../../admin/groups/delete-offsets.ts'
import { deletedOffsets, offsetsCount } from '../../admin/groups/deleted-offsets.ts'
import type { GroupMember } from '../../admin/groups/describe-group.ts'
import { describeGroupWithLag, type PartitionLag } from '../../admin/groups/group-lag.ts'
import { listGroups, seesAllGroups } from '../../admin/groups/list-groups.ts'
import { applyReset, planReset, planSkip, type ResetTarget, type TopicSelection } from '../../admin/groups/reset-offsets.ts'
import { findVisibleTimerTopic } from '../../admin/queues/timer-topic.ts'
import { partitionName } from '../../base/units.ts'
import type { Position } from '../../client/records/positions.ts'
import { moverGroupSuffix } from '../../protocol/queues/job-timers.ts'
import { confirmAdded } from './confirm-loss.ts'
import { type Context, usageError } from './context.ts'
import { counted, table } from './output.ts'

export interface ListFlags {
  readonly queueParts?: boolean
  readonly type?: string
  readonly state?: string
}

export interface ResetFlags {
  readonly to?: Position
  readonly shiftBy?: number
  readonly skip?: number
  readonly toSwitch?: boolean
  readonly topic: readonly string[]
  readonly share?: boolean
  readonly dryRun?: boolean
  readonly execute?: boolean
}

export interface DeleteFlags {
  readonly topic?: readonly string[]
  readonly dryRun?: boolean
}

const states = ['Empty', 'Stable', 'PreparingRebalance', 'CompletingRebalance', 'Assigning', 'Reconciling', 'NotReady', 'Dead']

export async function list(context: Context, flags: ListFlags): Promise<void> {
  const state = states.find((it) => it.toLowerCase() === flags.state?.toLowerCase())
  if (flags.state !== undefined && state === undefined)
    throw usageError(`Unknown state '${flags.state}'. The states are ${states.join(', ')}.`)
  const groups = (await listGroups(context.client)).filter((it) => it.type === (flags.type ?? it.type) && it.state === (state ?? it.state))
  const rows = groups.filter((it) => flags.queueParts === true || context.flags.output !== 'table' || it.queue === undefined)
  context.print(groups, () =>
    table(
      ['GROUP', 'TYPE', 'STATE', 'PROTOCOL', 'COORDINATOR'],
      rows.map((it) => [it.groupId, it.type, it.state, it.protocolType || null, it.coordinator]),
    ),
  )
  if (rows.length < groups.length) context.note(`Add --queue-parts to show ${counted(groups.length - rows.length, 'more group')}.`)
  if (!(await seesAllGroups(context.client)))
    context.note('Other groups may be hidden from you. To list all groups, you need Describe on the cluster.')
}

export async function describe(context: Context, groupId: string): Promise<void> {
  const group = await describeGroupWithLag(context.client, groupId)
  const { lag, uncommittedLag, unknownLagPartitions, partitions } = group
  const clientIds = new Map(group.members.map((it) => [it.memberId, it.clientId]))
  const section = (lines: readonly string[]): string[] => (lines.length > 1 ? ['', ...lines] : [])
  const isShare = group.type === 'share'
  const readers = ({ topic, partition, memberId }: PartitionLag): string | number | null =>
    isShare
      ? group.members.filter((it) => it.assignment.some((own) => own.topic === topic && own.partitions.includes(partition))).length
      : (clientIds.get(memberId ?? '') ?? null)
  const remarks = [
    ...(uncommittedLag === 0 ? [] : [`${uncommittedLag} counted from the log start, where nothing is committed`]),
    ...(unknownLagPartitions === 0 ? [] : [`unknown for ${counted(unknownLagPartitions, 'partition')}`]),
  ]
  context.print(group, () => [
    ...table(
      [],
      [
        ['Group', groupId],
        ['Type', group.type],
        ['State', group.state],
        ['Assignor', group.assignor],
        ['Members', group.members.length],
        ['Lag', remarks.length === 0 ? lag : `${lag} (${remarks.join('; ')})`],
      ],
    ),
    ...section(
      table(
        ['TOPIC', 'PARTITION', isShare ? 'START' : 'COMMITTED', 'END', 'LAG', 'LAG-SECONDS', isShare ? 'MEMBERS' : 'CLIENT-ID'],
        partitions.map((it) => [
          it.topic,
          it.partition,
          it.committedOffset,
          it.endOffset ?? it.error,
          it.lag,
          it.lagSeconds?.toFixed(1) ?? null,
          readers(it),
        ]),
      ),
    ),
    ...section(
      table(
        ['MEMBER-ID', 'INSTANCE-ID', 'CLIENT-ID', 'HOST', 'ASSIGNMENT'],
        group.members.map((it) => [it.memberId, it.instanceId, it.clientId, it.host, assignmentText(it)]),
      ),
    ),
  ])
  for (const { topic, partition, progress, nextOffset, waitingSeconds } of partitions) {
    if (progress === 'blocked')
      context.note(
        `Blocked: ${topic}:${partition} has had no commit for ${waitingSeconds} s. Its first uncommitted record is at offset ${nextOffset}.`,
      )
  }
  if (group.blockedPartitions > 0)
    context.note('To skip a record, stop the members and run: odradek group reset GROUP --topic TOPIC:PARTITION --skip OFFSET')
  if (group.stoppedPartitions > 0)
    context.note(`Stopped: records wait in ${counted(group.stoppedPartitions, 'partition')} that no member reads.`)
  const deleted = partitions.reduce((sum, it) => sum + it.deletedOffsets, 0)
  if (deleted > 0) context.note(`Deleted before the group read them: ${counted(deleted, 'offset')}.`)
}

function assignmentText({ assignment, tasks }: GroupMember): string | null {
  if (tasks !== undefined) {
    return (
      Object.entries(tasks)
        .flatMap(([role, names]) => (names.length === 0 ? [] : `${role}:${names.join(',')}`))
        .join(' ') || null
    )
  }
  return assignment.map(({ topic, partitions }) => `${topic}:${partitions.join(',')}`).join(' ') || null
}

export async function reset(
  context: Context,
  groupId: string,
  { to, shiftBy, skip, toSwitch = false, topic, share = false, dryRun = false, execute = false }: ResetFlags,
): Promise<void> {
  let target: ResetTarget | undefined = to
  if (shiftBy !== undefined) target = { type: 'shift', by: shiftBy }
  if (toSwitch) target = { type: 'switch' }
  const topics = topic.map(parseSelection)
  const plan =
    skip === undefined
      ? target && (await planReset(context.client, groupId, target, topics, { share }))
      : await planSkip(context.client, groupId, skip, topics)
  if (plan === undefined) throw usageError('Pass the new position with --to or --shift-by.')
  const lines = table(
    ['TOPIC', 'PARTITION', plan.isShare ? 'START' : 'COMMITTED', 'NEW-OFFSET', 'NEW-LAG'],
    plan.changes.map((it) => [it.topic, it.partition, it.committedOffset, it.newOffset, it.endOffset - it.newOffset]),
  )
  const offsets = `${counted(plan.changes.length, 'offset')} of group ${groupId}`
  await warnOfMoverGroup(context, groupId)
  const asks = !dryRun && !execute && context.flags.yes !== true
  if (asks) {
    for (const line of lines) context.note(line)
    await context.confirm(`Reset ${offsets}?`)
  }
  if (!dryRun) await applyReset(context.client, plan)
  context.print({ ...plan, isApplied: !dryRun }, () => (asks ? [] : lines))
  context.note(dryRun ? 'Dry run: nothing was changed. Pass --execute to commit these offsets.' : `Reset ${offsets}.`)
}

function parseSelection(text: string): TopicSelection {
  const [, topic, partitions] = /^([^:]+)(?::(\d{1,9}(?:,\d{1,9})*))?$/.exec(text) ?? []
  if (topic === undefined) throw usageError(`Invalid --topic '${text}': expected a name, or a name with partitions such as orders:0,1.`)
  return { topic, partitions: partitions?.split(',').map(Number) }
}

export async function remove(context: Context, ids: readonly string[], { topic = [], dryRun = false }: DeleteFlags): Promise<void> {
  const groupIds = [...new Set(ids)]
  if (topic.length > 0) return removeOffsets(context, groupIds, [...new Set(topic)], dryRun)
  for (const groupId of groupIds) await deleteGroup(context.client, groupId, { validateOnly: true })
  for (const groupId of groupIds) await warnOfMoverGroup(context, groupId)
  if (!dryRun) {
    const groups = `${groupIds.length === 1 ? 'group' : 'groups'} ${groupIds.join(', ')}`
    await confirmDeletion(context, `Delete ${groups} and the committed offsets?`, groupIds)
    for (const [at, groupId] of groupIds.entries()) {
      await deleteGroup(context.client, groupId).catch((error: unknown) => {
        if (at === 0 || !(error instanceof AdminError)) throw error
        throw new AdminError(error.code, `${error.message} Already deleted: ${groupIds.slice(0, at).join(', ')}.`)
      })
    }
  }
  context.print({ groupIds, isApplied: !dryRun }, () => groupIds.map((it) => `${dryRun ? 'Would delete' : 'Deleted'} group ${it}.`))
}

async function removeOffsets(context: Context, groupIds: readonly string[], topics: readonly string[], dryRun: boolean): Promise<void> {
  const deleteAll = async (validateOnly: boolean): Promise<void> => {
    for (const groupId of groupIds) for (const topic of topics) await deleteOffsets(context.client, groupId, topic, { validateOnly })
  }
  const offsets = `the offsets of ${groupIds.join(', ')} in ${topics.join(', ')}`
  await deleteAll(true)
  if (!dryRun) {
    await confirmDeletion(context, `Delete ${offsets}?`, groupIds, topics)
    await deleteAll(false)
  }
  context.print({ groupIds, topics, isApplied: !dryRun }, () => [`${dryRun ? 'Would delete' : 'Deleted'} ${offsets}.`])
}

async function confirmDeletion(context: Context, question: string, groupIds: readonly string[], topics?: readonly string[]): Promise<void> {
  if (!context.asks) return context.confirm(question)
  const list = async (): Promise<string[]> => {
    const offsets: string[] = []
    for (const groupId of groupIds)
      for (const it of await deletedOffsets(context.client, groupId, topics))
        offsets.push(`${partitionName(it.topic, it.partition)} of group ${groupId}`)
    return offsets
  }
  const shown = await list()
  await context.confirm(question, { preview: [offsetsCount(shown.length).message] })
  await confirmAdded(context, shown, await list())
}

async function warnOfMoverGroup(context: Context, groupId: string): Promise<void> {
  if (!groupId.endsWith(moverGroupSuffix)) return
  const queue = groupId.slice(0, -moverGroupSuffix.length)
  if ((await findVisibleTimerTopic(context.client, queue)) !== null)
    context.note(`Warning: group ${groupId} moves the delayed jobs of queue ${queue}. A change of its offsets repeats or skips jobs.`)
}
