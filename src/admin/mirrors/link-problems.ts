// The one list of everything that a link skips or cannot copy. Commands, the HTTP API and the health check all show it.
import type { Offset } from '../../base/units.ts'
import type { TopicMirror } from '../../metadata/mirrors.ts'
import type { LinkCoordinatorStatus } from '../../protocol/messages/mirrors.ts'

export type ListedProblem = LinkCoordinatorStatus['problems'][number]
type Cause = Pick<ListedProblem, 'problem' | 'detail'>

interface TopicStatus extends Cause, Pick<TopicMirror, 'gaps'> {
  readonly name: string
  readonly state: string
  readonly partitions: readonly (Cause & { readonly logStartOffset: Offset | null })[]
}

/** Adds the failures, the leaders' problems and the gaps of the link's topics to the coordinator's list. One entry per subject and kind. */
export function linkProblems(ofCoordinator: readonly ListedProblem[], topics: readonly TopicStatus[]): ListedProblem[] {
  const ofTopics = topics
    .filter((it) => it.state !== 'stopped' && it.state !== 'fenced')
    .flatMap((it) => [it, ...it.partitions, ...gapCause(it)].map(({ problem, detail }) => ({ topic: it.name, group: '', problem, detail })))
  const all = [...ofCoordinator, ...ofTopics].filter((it) => it.problem !== '')
  return [...Map.groupBy(all, (it) => `${it.topic} ${it.problem} ${it.group}`).values()].flatMap((same) => same.slice(0, 1))
}

/** A gap stops mattering once the records after it are deleted too. */
function gapCause({ gaps, partitions }: TopicStatus): Cause[] {
  const current = gaps.filter((it) => it.to >= (partitions[it.partition]?.logStartOffset ?? 0))
  const latest = current.at(-1)
  if (latest === undefined) return []
  const range = `offsets ${latest.from} to ${latest.to - 1} of partition ${latest.partition}`
  const more = current.length === 1 ? '' : ` This is the latest of at least ${current.length} gaps.`
  return [{ problem: 'offsets-skipped', detail: `The source deleted ${range} before they were copied.${more}` }]
}
