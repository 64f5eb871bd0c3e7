// Divides the integration tier for a run with a time budget: the files that always run, and the order of the others.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { nearFiles } from './test-selection.mjs'

/** @typedef {import('./test-tiers.mjs').TestFile} TestFile @typedef {{ commit: string, paths: string[] }} RecentChange */

/** Commits are pushed in groups, and CI runs only on the last one. */
const recentSeconds = 24 * 60 * 60
/** A job that hangs must fail, and not merely be stopped when the budget ends. */
const optionalTimeout = { minimumMs: 8 * 60_000, timesEstimate: 5 }

/** HEAD, and the files that changed in the day before it. Both are empty outside a git clone. @returns {RecentChange} */
export function readRecentChange(directory) {
  const git = (...args) => spawnSync('git', args, { cwd: directory, encoding: 'utf8', maxBuffer: Infinity }).stdout ?? ''
  const [commit, committedAt] = git('log', '-1', '--format=%H %ct').trim().split(' ')
  if (committedAt === undefined) return { commit: '', paths: [] }
  const names = git('log', `--max-age=${committedAt - recentSeconds}`, '--format=', '--name-only', '--no-renames', '--relative', '-z')
  return { commit, paths: [...new Set(names.split('\0').filter(Boolean))] }
}

/** The files with `@always`, and all simulations. The tests in src/ are simulations too, or cheap. @param {TestFile} file */
export const alwaysRuns = (file) => file.guards !== undefined || file.path.startsWith('src/') || file.needs.includes('only-cpu')

/**
 * The files that are near the change come first. The others have the same order in each run of a commit, and another one for the next commit.
 * @param {import('./test-selection.mjs').Project} project @param {RecentChange} change @returns {TestFile[]}
 */
export function optionalFilesInOrder(project, { commit, paths }) {
  const drawOf = (file) => createHash('sha256').update(`${commit} ${file.path}`).digest().readUInt32BE()
  const drawn = project.files.toSorted((a, b) => drawOf(a) - drawOf(b))
  return [...new Set([...nearFiles(paths, project), ...drawn])].filter((file) => !alwaysRuns(file))
}

/** @param {import('./test-jobs.mjs').Job} job */
export function asOptional(job) {
  return { ...job, timeoutMs: Math.max(optionalTimeout.minimumMs, optionalTimeout.timesEstimate * job.seconds * 1000) }
}

/** One line for each job without a complete result. @param {import('./test-jobs.mjs').Job[]} jobs @param {import('./test-jobs.mjs').JobResult[]} results */
export function describeLeftOut(jobs, results) {
  const resultsByName = new Map(results.map((result) => [result.job.name, result]))
  return jobs.flatMap(({ name }) => {
    const result = resultsByName.get(name)
    if (result === undefined) return [name]
    return result.wasStopped ? [`${name} (stopped after ${(result.ms / 1000).toFixed(0)} s)`] : []
  })
}
