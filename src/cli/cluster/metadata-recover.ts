import { brokersText, capitalized } from '../../admin/incidents/wording.ts'
import { unknownSubject } from '../../admin/loss/consent.ts'
import { type MetadataRecovery, recoverMetadata } from '../../admin/metadata-recovery.ts'
import type { NodeId } from '../../base/units.ts'
import { recoveryOffsetKey } from '../../metadata/quorum-recovery.ts'
import type { TopicChange } from '../../protocol/messages/recover-metadata.ts'
import { checkSubjects, confirmAdded } from './confirm-loss.ts'
import type { Context } from './context.ts'
import { table } from './output.ts'

export interface RecoverMetadataFlags {
  readonly excludeBroker: readonly NodeId[]
  readonly dryRun: boolean
}

const changeTexts: Readonly<Record<TopicChange, string>> = {
  created: 'returns with its records and unlimited retention; only its cleanup, tiering and mirror settings return',
  replaced:
    'returns in place of an empty topic of that name, with unlimited retention; only its cleanup, tiering and mirror settings return',
  extended: 'gets back the partitions that were added',
  reassigned: 'is assigned to the brokers that hold its logs',
  empty: 'has no logs; delete it if it was deleted before',
  'set-aside': 'is set aside, because another topic with records has its name',
}

export async function recover(context: Context, { excludeBroker: excludedBrokers, dryRun }: RecoverMetadataFlags): Promise<void> {
  const plan = await recoverMetadata(context.client, { excludedBrokers, dryRun: true })
  if (plan.conflictingBrokers.length === 0)
    return context.print({ ...plan, recovered: false }, () => ['No broker rejects the metadata. Nothing was changed.'])
  checkSubjects(context, lossSubjectsOf(plan), { dryRun })
  if (dryRun) return context.print({ ...plan, recovered: false }, () => planLines(plan))
  await context.confirm("Continue with the brokers' logs?", { preview: [...planLines(plan), ''] })
  if (context.asks) {
    const latest = lossSubjectsOf(await recoverMetadata(context.client, { excludedBrokers, dryRun: true }))
    checkSubjects(context, latest)
    await confirmAdded(context, lossSubjectsOf(plan), latest)
  }
  // The result is empty if the request was sent again after it had succeeded.
  const result = await recoverMetadata(context.client, { excludedBrokers }).then((it) => (it.conflictingBrokers.length > 0 ? it : plan))
  context.print({ ...result, recovered: true }, () => [
    'Recovered the metadata. Each partition elects its most complete log; records that only other logs have are set aside.',
    ...topicLines(result),
    '',
    'Next:',
    `  1. ${context.commandLine('health --wait')}`,
    '  2. Repeat the lost changes of ACLs, users, quotas and settings, starting with revoked access.',
    `  3. Check which records health says would be deleted. Then resume retention and compaction: ${context.commandLine('config delete --cluster', recoveryOffsetKey)}`,
  ])
}

/** Only the elections show which partitions have diverging replicas. */
function lossSubjectsOf({ topics }: MetadataRecovery): string[] {
  return [unknownSubject, ...topics.filter((it) => it.change === 'set-aside').map((it) => it.name)]
}

function planLines(plan: MetadataRecovery): string[] {
  const { conflictingBrokers: brokers } = plan
  return [
    `${capitalized(brokersText(brokers))} ${brokers.length === 1 ? 'has' : 'have'} seen changes that the metadata lacks.`,
    'A recovery elects the most complete log of every partition. Do not continue if such a broker belongs to a copy of this cluster.',
    ...topicLines(plan),
  ]
}

function topicLines({ topics }: MetadataRecovery): string[] {
  const rows = topics.map((it) => [it.name, it.partitions, changeTexts[it.change]])
  return rows.length === 0 ? [] : ['', ...table(['TOPIC', 'PARTITIONS', 'CHANGE'], rows)]
}
