// The problems and warnings about producers, transactions and committed offsets that brokers report. Pure.
import { quoted } from '../../base/log-text.ts'
import { partitionName } from '../../base/units.ts'
import { type ClientFinding, clientFindingKinds, clientFindingsField } from '../../protocol/client-findings.ts'
import type { Tagged } from '../../protocol/schema.ts'
import { stallReasons } from '../../protocol/share-status-fields.ts'
import { abbreviated } from '../abbreviated.ts'
import { stallText } from '../queues/stall-text.ts'
import type { HealthState } from './cluster-state.ts'
import type { Problem } from './problem.ts'

type Wording = (broker: number, subject: string, place: string) => string

const wordings: Readonly<Record<ClientFinding['kind'], Wording>> = {
  'client-state-refused': (broker, setting, place) =>
    `Broker ${broker} refuses new clients${place} because of ${setting}. Search its log for client-state-refused, which names the client and the remedy, or raise the limit.`,
  'producer-state-evicted': (broker, setting, place) =>
    `Broker ${broker} has evicted idle producers${place} because of ${setting}. Make the client that its log names reuse its producer.`,
  'producer-state-lost': (broker, _setting, place) =>
    `Broker ${broker} lacks the memory for its producers${place}, so a retry can be stored twice. Raise its heap limit to that of the other brokers.`,
  'hanging-transaction': (broker, setting, place) =>
    `On broker ${broker}, a transaction${place} has outlived ${setting}, and blocks read_committed consumers. Find it with "odradek cluster transaction find-hanging".`,
  'offset-beyond-log-end': (_broker, groupId, place) =>
    `Group ${quoted(groupId)} has committed offsets beyond the end of the log${place}, and will skip new records. Stop its consumers, and run "odradek group reset".`,
  'share-records-expiring': (_broker, groupId, place) =>
    `Share group ${quoted(groupId)} has unfinished records${place} that retention will delete: they have used half of it. Add consumers, or raise the topic's retention.ms and retention.bytes.`,
  'share-partition-stalled': (_broker, subject, place) => {
    const [name, producerId, ...groupId] = subject.split(' ')
    const reason = stallReasons.find((it) => it === name)
    const cause = reason === undefined ? `${quoted(name ?? '')}.` : stallText(reason, Number(producerId), null)
    return `Share group ${quoted(groupId.join(' '))} is stalled${place}: ${cause}`
  },
  'share-records-lost': (_broker, subject, place) => {
    const [count, ...groupId] = subject.split(' ')
    return `Share group ${quoted(groupId.join(' '))} has lost up to ${Number(count)} unfinished record(s)${place} to retention, DeleteRecords or an unclean election. Send them again, and check the topic's retention.`
  },
}

const warningKinds: ReadonlySet<string> = new Set([
  'producer-state-evicted',
  'offset-beyond-log-end',
  'share-records-expiring',
  'share-records-lost',
  'share-partition-stalled',
])

export function clientFindingsOf(response: Tagged): readonly ClientFinding[] {
  return (clientFindingsField.read(response)?.findings ?? []).flatMap(({ kind: name, subject, partitions }) => {
    const kind = clientFindingKinds.find((it) => it === name)
    return kind === undefined ? [] : [{ kind, subject, partitions }]
  })
}

/** Names only the partitions that the user may describe. */
export function clientFindings(state: HealthState): { readonly problems: Problem[]; readonly warnings: Problem[] } {
  const reported = state.brokers.flatMap(({ id, clientFindings: own = [] }) => own.map((it) => ({ id, ...it })))
  const visible = new Set(reported.length === 0 ? [] : state.partitions.map((it) => partitionName(it.topic, it.partition)))
  const all = reported.map(({ id, kind, subject, partitions: names }): Problem => {
    const partitions = names.filter((it) => visible.has(it))
    const place = partitions.length === 0 ? '' : ` in ${abbreviated(partitions)}`
    return { kind, nodes: [id], message: wordings[kind](id, subject, place), partitions }
  })
  return { problems: all.filter((it) => !warningKinds.has(it.kind)), warnings: all.filter((it) => warningKinds.has(it.kind)) }
}
