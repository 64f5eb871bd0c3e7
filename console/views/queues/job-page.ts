import { useEffect, useMemo } from 'preact/hooks'
import type { DeadJobPage } from '../../../src/admin/http/api/dead-jobs.ts'
import type { JobPage } from '../../../src/admin/http/api/jobs.ts'
import { apiPath } from '../../lib/api.ts'
import { useData } from '../../lib/data.ts'
import type { JobState, Queue } from './counts.ts'

export type Job = JobPage['jobs'][number] & { readonly stack?: string | null }

const pageJobs = 25
const refreshMs = 3_000

/** A search can read a whole topic, so only a page without one is refreshed. */
export function useJobPage(queue: Queue, state: JobState, match: string, cursor: string | undefined) {
  // Only the route of dead jobs returns their stacks.
  const isDead = state === 'dead'
  const page = useData<JobPage | DeadJobPage>(apiPath('queues', queue.name, isDead ? 'dead' : 'jobs'), {
    query: { ...(isDead ? { decode: true } : { state }), match: match || undefined, cursor, limit: pageJobs },
    everyMs: isDead || match !== '' ? undefined : refreshMs,
  })
  useEffect(() => {
    if (isDead && match === '') page.reload()
  }, [queue.dead])
  const asJob = (it: Job | DeadJobPage['jobs'][number]): Job =>
    'diedAt' in it ? { ...it, ...it.deadLetter, topic: queue.deadLetterTopic, timestamp: it.diedAt, dueAt: null, worker: null } : it
  const { data } = page
  const warnings = data === undefined ? [] : 'warnings' in data ? data.warnings : [data.warning ?? []].flat()
  // The previous response stays on screen while a new search or page loads.
  const previous = useMemo(() => data, [match, cursor])
  const jobs = data?.jobs.map(asJob) ?? []
  if (state === 'retrying' || state === 'delayed') jobs.sort((a, b) => (a.dueAt ?? 0) - (b.dueAt ?? 0))
  return { ...page, isCurrent: data !== previous, data: data && { cursor: data.cursor, warnings, jobs } }
}
