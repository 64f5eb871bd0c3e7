// The queues and groups that fail or make no progress. The cluster's health does not cover them.
import type { GroupList } from '../../../src/admin/http/api/groups.ts'
import type { QueueList } from '../../../src/admin/http/api/queues.ts'
import { useData } from '../../lib/data.ts'
import { count, plural } from '../../lib/format.ts'
import { href } from '../../lib/router.ts'
import { Badge, Text, type Tone, ToneIcon } from '../../ui/index.ts'
import { isFailing, percent, type Queue } from '../queues/counts.ts'

const refreshMs = 5_000
const groupsMax = 200
const findingsShown = 5

interface Finding {
  readonly kind: 'Queue' | 'Group'
  readonly name: string
  readonly state: keyof typeof tones
  readonly text: string
  readonly error?: string | undefined
}

/** In order of urgency. A stopped application is often intended, so it is no warning. */
const tones = { Failing: 'bad', Blocked: 'warn', Stalled: 'warn', Unknown: 'neutral', Stopped: 'neutral' } as const
const urgencyOf = ({ state }: Finding) => Object.keys(tones).indexOf(state)

function queueFinding(queue: Queue): Finding | [] {
  const { name, failureRate, retrying, dead, waiting, stalls } = queue
  const about = { kind: 'Queue', name } as const
  if (isFailing(queue)) {
    const figures = [
      failureRate && `${percent(failureRate)} of recent attempts failed`,
      retrying && `${count(retrying)} retrying`,
      dead && `${count(dead)} dead`,
    ]
    return { ...about, state: 'Failing', text: figures.filter(Boolean).join(', '), error: queue.recentErrors?.[0]?.message }
  }
  if (stalls.length > 0) return { ...about, state: 'Stalled', text: `no new jobs from ${plural(stalls.length, 'partition')}` }
  if (waiting && queue.workers === 0 && !queue.paused) return { ...about, state: 'Stopped', text: `no workers, ${count(waiting)} waiting` }
  if (queue.hasUnseenFailures) return { ...about, state: 'Unknown', text: 'its leader has changed, and does not know the recent failures' }
  return waiting === null || queue.failed === null ? { ...about, state: 'Unknown', text: 'its counts are unavailable' } : []
}

function groupFinding({
  groupId: name,
  blockedPartitions,
  stoppedPartitions,
  unknownProgressPartitions,
  unknownLagPartitions,
}: GroupList['groups'][number]): Finding | [] {
  const finding = (state: Finding['state'], text: string, partitions: number): Finding => ({
    kind: 'Group',
    name,
    state,
    text: `${text} ${plural(partitions, 'partition')}`,
  })
  if (blockedPartitions > 0) return finding('Blocked', 'no progress in', blockedPartitions)
  if (stoppedPartitions > 0) return finding('Stopped', 'unread records and no member for', stoppedPartitions)
  if (unknownProgressPartitions > 0) return finding('Unknown', 'unread records and unknown progress in', unknownProgressPartitions)
  return unknownLagPartitions > 0 ? finding('Unknown', 'the lag is unavailable for', unknownLagPartitions) : []
}

function Findings({ findings }: { readonly findings: readonly Finding[] }) {
  return (
    <ul class="findings">
      {findings.map(({ kind, name, state, text, error }) => (
        <li key={`${kind} ${name}`}>
          <Badge tone={tones[state]}>{state}</Badge>
          <div>
            {kind}{' '}
            <a href={href([kind === 'Queue' ? 'queues' : 'groups', name])}>
              <Text value={name} />
            </a>
            : {text}
            {error !== undefined && (
              <code>
                <Text value={error} />
              </code>
            )}
          </div>
        </li>
      ))}
    </ul>
  )
}

export function Applications() {
  const queues = useData<QueueList>('/queues', { everyMs: refreshMs })
  const groups = useData<GroupList>('/groups', {
    query: { sort: 'blockedPartitions', order: 'desc', limit: groupsMax, includeQueueParts: false },
    everyMs: refreshMs,
  })
  const queueNames = new Set(queues.data?.queues.map((it) => it.name))
  const findings = [
    ...(queues.data?.queues.flatMap(queueFinding) ?? []),
    ...(groups.data?.groups.filter((it) => !queueNames.has(it.groupId)).flatMap(groupFinding) ?? []),
  ].sort((a, b) => urgencyOf(a) - urgencyOf(b))
  const missingBrokers = groups.data?.unavailableBrokers ?? []
  const gaps = [
    queues.error && `Cannot check the queues. ${queues.error.message}`,
    groups.error && `Cannot check the groups. ${groups.error.message}`,
    missingBrokers.length > 0 && `Cannot check the groups of broker ${missingBrokers.join(', ')}, which does not respond.`,
    groups.data?.mayHideGroups === true && 'Cannot check the groups and queues that are hidden from you.',
  ].filter((it) => typeof it === 'string')
  const [tone, title] = verdictOf(findings, gaps.length > 0, queues.data === undefined || groups.data === undefined)
  return (
    <section class={`health tone-${tone}`} aria-label="Applications">
      <ToneIcon tone={tone} />
      <div class="grow">
        <h2>{title}</h2>
        {gaps.map((it) => (
          <p class="muted">
            <Text value={it} />
          </p>
        ))}
        <Findings findings={findings.slice(0, findingsShown)} />
        {findings.length > findingsShown && (
          <details>
            <summary>{count(findings.length - findingsShown)} more</summary>
            <Findings findings={findings.slice(findingsShown)} />
          </details>
        )}
      </div>
    </section>
  )
}

function verdictOf(findings: readonly Finding[], hasGaps: boolean, isLoading: boolean): [Tone, string] {
  const problems = findings.map((it) => tones[it.state]).filter((it) => it !== 'neutral')
  if (problems[0] !== undefined) return [problems[0], `${plural(problems.length, 'application needs', 'applications need')} attention`]
  if (hasGaps || findings.some((it) => it.state === 'Unknown')) return ['neutral', 'The state of some applications is unknown']
  if (isLoading) return ['neutral', 'Checking queues and groups…']
  if (findings.length > 0) return ['neutral', `${plural(findings.length, 'application is', 'applications are')} stopped`]
  return ['ok', 'No failing queues or blocked groups']
}
