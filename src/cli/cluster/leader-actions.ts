import { awaitElections, electLeaders, listLeaders, needsElection } from '../../admin/elections.ts'
import { uncleanElectionLoss } from '../../admin/loss/other-losses.ts'
import { describePartitions, nameOf, type PartitionScope } from '../../admin/topics.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { confirmLoss } from './confirm-loss.ts'
import type { Context } from './context.ts'
import { counted, table } from './output.ts'

export interface ListFlags extends PartitionScope {
  readonly offline?: boolean
}

export interface ElectFlags extends PartitionScope {
  readonly unclean?: boolean
  readonly dryRun: boolean
}

const uncleanWarning =
  'Warning: an unclean election loses the acknowledged records that the new leader lacks. If a missing broker can return, start it instead.'

export async function list(context: Context, flags: ListFlags): Promise<void> {
  const partitions = (await listLeaders(context.client, flags)).filter((it) => flags.offline !== true || it.leader === null)
  const rows = partitions.map((it) => [it.topic, it.partition, it.leader ?? 'none', it.replicas, it.isr, it.elr, it.lastKnownElr])
  context.print(partitions, () => table(['TOPIC', 'PARTITION', 'LEADER', 'REPLICAS', 'ISR', 'ELR', 'LAST-KNOWN-ELR'], rows))
}

export async function elect(context: Context, flags: ElectFlags): Promise<number | void> {
  const { client } = context
  const type = flags.unclean === true ? 'unclean' : 'preferred'
  const due = (await describePartitions(client, flags)).filter((it) => needsElection(type, it))
  const loss = uncleanElectionLoss(type === 'unclean' ? due : [])
  const plan = { type, partitions: due, applied: false, loss }
  if (due.length === 0)
    return context.print(plan, () => [`Every selected partition has ${type === 'unclean' ? 'a' : 'its preferred'} leader.`])
  const preview = table(
    ['TOPIC', 'PARTITION', 'LEADER', 'REPLICAS', 'ISR', 'OFFLINE'],
    due.map((it) => [it.topic, it.partition, it.leader ?? 'none', it.replicas, it.isr, it.offlineReplicas]),
  )
  const subject = counted(due.length, `${type} election`)
  if (type === 'unclean') context.note(uncleanWarning)
  await confirmLoss(context, loss, {
    question: `Accept the loss, and request ${subject}?`,
    dryRun: flags.dryRun,
    onlyForLoss: true,
    preview,
  })
  if (flags.dryRun) return context.print(plan, () => [...preview, `Would request ${subject}.`])

  const failures = (await electLeaders(client, type, due)).filter(
    (it) => it.errorCode !== ErrorCode.NONE && it.errorCode !== ErrorCode.ELECTION_NOT_NEEDED,
  )
  const errors = new Map(failures.map((it) => [nameOf(it), errorName(it.errorCode)]))
  const elected = due.filter((it) => !errors.has(nameOf(it)))
  await awaitElections(client, elected)
  const current = new Map((await describePartitions(client, flags)).map((it) => [nameOf(it), it]))
  const partitions = due.map((it) => ({
    ...(current.get(nameOf(it)) ?? it),
    previousLeader: it.leader,
    error: errors.get(nameOf(it)) ?? null,
  }))
  const rows = partitions.map((it) => [it.topic, it.partition, it.previousLeader ?? 'none', it.leader ?? 'none', it.error])
  context.print({ type, partitions, applied: true, loss }, () => [
    ...table(['TOPIC', 'PARTITION', 'PREVIOUS', 'LEADER', 'ERROR'], rows),
    `Elected ${elected.length} of ${counted(due.length, 'leader')}.`,
  ])
  return failures.length === 0 ? exitCodes.ok : exitCodes.failed
}
