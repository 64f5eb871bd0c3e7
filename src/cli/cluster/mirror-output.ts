import type { LinkDescription, MirrorTopic } from '../../admin/mirrors/describe-mirrors.ts'
import type { TopicDivergence } from '../../admin/mirrors/divergence.ts'
import { offsetHeader, type SetAsideTopic } from '../../admin/mirrors/set-aside.ts'
import { unsetFence } from '../../admin/mirrors/source-fence.ts'
import type { FailoverReport } from '../../admin/mirrors/switch-over.ts'
import type { Millis } from '../../base/units.ts'
import type { Finding } from '../../metadata/promotions.ts'
import { timerTopicOf } from '../../protocol/queues/job-timers.ts'
import type { Context } from './context.ts'
import { type Cell, counted, formatBytes, table } from './output.ts'

const consumeCommandsMax = 10
const findingsPerKindMax = 10
const unsetFenceTexts = { pending: 'pending until the source is reachable', unsupported: 'impossible, because the source runs Kafka' }

export function seconds(ms: Millis | null): string | null {
  return ms === null ? null : (ms / 1000).toFixed(1)
}

export function linkTable(links: readonly LinkDescription[], allTopics: readonly MirrorTopic[]): string[] {
  const rows = links.map((link) => {
    const topics = allTopics.filter((it) => it.link === link.name)
    const problems = new Set(link.problems.map((it) => it.problem))
    return [link.name, link.bootstrapServers, link.state, topics.length, link.lagRecords, seconds(link.lagMs), [...problems]]
  })
  return table(['LINK', 'SOURCE', 'STATE', 'TOPICS', 'LAG', 'LAG-SECONDS', 'PROBLEMS'], rows)
}

export function linkLines(link: LinkDescription, topics: readonly MirrorTopic[]): string[] {
  const ago = (ms: Millis | null) => (ms === null ? null : `${seconds(ms)} s ago`)
  const settings = [
    ['Link', link.name],
    ['State', link.state],
    ['Source', `${link.bootstrapServers.join()} (cluster ${link.sourceClusterId})`],
    ...(link.redirects ? [['Redirect', 'the source sends its clients to this cluster']] : []),
    ...(link.fencesSource ? [['Fence', unsetFenceTexts[unsetFence(link)]]] : []),
    ['Credentials', link.credentials || null],
    ['Topics', link.topics],
    ['Excluded topics', link.excludedTopics],
    ['Groups', link.groups],
    ['ACLs', link.syncsAcls ? 'copied' : 'not copied'],
    ['Start offsets', link.keepsDeletedRecords ? 'moved by local retention only' : 'follow the source'],
    ['Throttle', link.bytesPerSecond === 0 ? null : `${formatBytes(link.bytesPerSecond)}/s per broker`],
    ['Last contact', ago(link.contactAgeMs)],
    ['Group offsets copied', ago(link.offsetsAgeMs)],
  ]
  const problems = link.problems.map((it) => [it.topic || null, it.problem, it.group || null, it.detail])
  const gaps = topics.flatMap((topic) => topic.gaps.map((it) => [topic.name, it.partition, it.from, it.to - 1]))
  return [
    ...table([], settings),
    '',
    ...topicTable(topics),
    ...section('Problems:', ['TOPIC', 'PROBLEM', 'GROUP', 'DETAIL'], problems),
    ...section('The source deleted these offsets before they were mirrored:', ['TOPIC', 'PARTITION', 'FIRST', 'LAST'], gaps),
  ]
}

export function topicTable(topics: readonly MirrorTopic[]): string[] {
  const rows = topics.map((it) => [it.name, it.state, it.partitionCount, it.lagRecords, seconds(it.lagMs)])
  return table(['TOPIC', 'STATE', 'PARTITIONS', 'LAG', 'LAG-SECONDS'], rows)
}

export function partitionTable(topics: readonly MirrorTopic[]): string[] {
  const rows = topics.flatMap(({ name, partitions }) =>
    partitions.map((it) => [name, it.partition, it.leader, it.highWatermark, it.sourceHighWatermark, it.lagRecords, seconds(it.lagMs)]),
  )
  return table(['TOPIC', 'PARTITION', 'LEADER', 'END-OFFSET', 'SOURCE-END-OFFSET', 'LAG', 'LAG-SECONDS'], rows)
}

/** Lists every loss, because the operator accepts them all. */
export function findingLines(findings: readonly Finding[]): string[] {
  const rows = [...Map.groupBy(findings, (it) => `${it.severity} ${it.kind}`).values()].flatMap((all) =>
    all.flatMap(({ severity, kind, subject, detail }, at) => {
      if (severity === 'loss' || at < findingsPerKindMax) return [[severity, kind, subject || null, detail]]
      return at === findingsPerKindMax ? [[severity, kind, `${all.length - at} more`, 'Pass --output json to list them.']] : []
    }),
  )
  return rows.length === 0 ? [] : table(['SEVERITY', 'FINDING', 'SUBJECT', 'DETAIL'], rows)
}

const fenceTexts: Readonly<Record<FailoverReport['sourceFence'], string>> = {
  fenced: "The source's topics are read-only.",
  pending:
    'The source is not fenced yet, so block its clients. The link fences an Odradek source when it reaches it, but can never fence Kafka. ' +
    '"mirror describe" shows the result.',
  unsupported:
    'The source runs Kafka, which cannot be fenced, so it still accepts writes. Stop its producers, or block their access. ' +
    'Then run "mirror delete", which keeps the topics.',
  skipped: 'The source is not fenced, so clients can write to both sites.',
}

export function failoverLines(
  context: Pick<Context, 'commandLine'>,
  link: string,
  { topics, sourceFence, partitions, offsetsAgeMs, skipped }: FailoverReport,
): string[] {
  const losses = partitions.map((it) => [it.topic, it.partition, it.switchOffset, it.missingRecords ?? 'unknown', seconds(it.lagMs)])
  const aborts = partitions.flatMap(({ topic, partition, aborted }) =>
    aborted.map((it) => [topic, partition, it.producerId, it.firstOffset]),
  )
  return [
    `Failed over ${counted(topics.length, 'topic')} of link ${link}. Point the clients' bootstrap name to this cluster, or restart them with its address.`,
    fenceTexts[sourceFence],
    ...section(
      'Any records that the source has from these offsets on are missing here:',
      ['TOPIC', 'PARTITION', 'OFFSET', 'MISSING-AT-LEAST', 'LAG-SECONDS'],
      losses,
    ),
    ...section(
      'Aborted these open transactions, which may be committed in other partitions:',
      ['TOPIC', 'PARTITION', 'PRODUCER-ID', 'FIRST-OFFSET'],
      aborts,
    ),
    ...section(
      'The link had skipped these, or could not copy them:',
      ['SUBJECT', 'PROBLEM', 'DETAIL'],
      skipped.map((it) => [it.group || it.topic || null, it.problem, it.detail]),
    ),
    '',
    ...(offsetsAgeMs === null ? [] : [`The group offsets were ${seconds(offsetsAgeMs)} s old, so consumers may read records again.`]),
    ...(topics.some((it) => topics.includes(timerTopicOf(it)))
      ? ['A delayed job runs once more for each time that it moved in its timer topic after the offsets were copied.']
      : []),
    'Two kinds of consumer can skip records. Brokers log possible cases as mirror-group-unverified. Stop such a consumer, and reset its group:',
    '  A group that is newer than the copied offsets, with auto.offset.reset=latest:',
    `    ${context.commandLine('group reset', 'GROUP', '--topic', 'TOPIC', '--to', 'start')}`,
    '  A running consumer that uses assign() without leader epochs, such as librdkafka 2.0:',
    `    ${context.commandLine('group reset', 'GROUP', '--to-switch')}`,
    sourceFence === 'unsupported'
      ? 'There is no failback to Kafka. To recover the missing records, read them there from the offsets above.'
      : 'When an Odradek source returns, run "odradek mirror failback" on it to recover the missing records.',
  ]
}

export function divergenceLines(context: Pick<Context, 'commandLine'>, topics: readonly TopicDivergence[]): string[] {
  const ranges = topics.flatMap(({ name, partitions }) =>
    partitions.filter((it) => it.offset < it.endOffset).map((it) => ({ ...it, name })),
  )
  if (ranges.length === 0) return [`Compared ${counted(topics.length, 'topic')}. No record diverges at present.`]
  const rows = ranges.map((it) => [it.name, it.partition, it.offset, it.endOffset - 1, it.aborted.length, it.truncateTo])
  const commands = ranges
    .slice(0, consumeCommandsMax)
    .map((it) => context.commandLine('consume', it.name, '--partition', it.partition, '--from', it.offset, '--to-end'))
  return [
    'These offset ranges contain the diverging records:',
    ...table(['TOPIC', 'PARTITION', 'FIRST', 'LAST', 'TRANSACTIONS-ABORTED-AT-SOURCE', 'TRUNCATE-TO'], rows),
    commands.length < ranges.length ? `Show the records of the first ${commands.length} ranges with:` : 'Show the records with:',
    ...commands.map((it) => `  ${it}`),
  ]
}

export function setAsideLines(link: string, topics: readonly SetAsideTopic[]): string[] {
  if (topics.length === 0) return [`Link ${link} has no topic left to truncate.`]
  const rows = topics.filter((it) => it.savedTo !== null).map((it) => [it.name, it.records, it.savedTo])
  return [
    `Link ${link} has started to mirror ${counted(topics.length, 'topic')}.`,
    ...section(
      `The diverging records are set aside, with their original offsets in the header ${offsetHeader}:`,
      ['TOPIC', 'RECORDS', 'SAVED-TO'],
      rows,
    ),
  ]
}

function section(title: string, header: readonly string[], rows: readonly (readonly Cell[])[]): string[] {
  return rows.length === 0 ? [] : ['', title, ...table(header, rows)]
}
