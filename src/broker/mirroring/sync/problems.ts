import { AdminError } from '../../../network/client/admin-error.ts'
import { type Problem, SourceError } from '../source-error.ts'

/** Keeps a response small. It applies to each kind, so that many skipped groups cannot hide a skipped topic. */
const problemsPerKindMax = 1_000

/** Anything that a link skips or cannot copy. Without a topic and a group, it concerns the whole link. */
export interface LinkProblem extends Problem {
  readonly topic: string
  readonly group?: string
}

export function keyOf({ topic, group = '', problem }: LinkProblem): string {
  return `${topic} ${problem} ${group}`
}

/** Distinct problems, with those of the whole link first. A further entry counts the problems that exceed the limit. */
export function listProblems(problems: readonly LinkProblem[]): Required<LinkProblem>[] {
  const distinct = new Map(problems.map((it) => [keyOf(it), { group: '', ...it }]))
  const sorted = [...distinct.values()].sort((a, b) => Number(a.topic + a.group !== '') - Number(b.topic + b.group !== ''))
  return [...Map.groupBy(sorted, (it) => it.problem)].flatMap(([problem, same]) => {
    if (same.length <= problemsPerKindMax) return same
    const detail = `${same.length - problemsPerKindMax} more topics or groups have this problem.`
    return [...same.slice(0, problemsPerKindMax), { topic: '', group: '', problem, detail }]
  })
}

/** Attributes the failure of a request to this cluster instead of the source. */
export function locally<T>(request: Promise<T>): Promise<T> {
  return request.catch((error: unknown) => {
    throw error instanceof AdminError ? new SourceError('local-error', error.message) : error
  })
}
