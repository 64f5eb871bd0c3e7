// Reads and checks the files of `odradek apply`.
import { addAbortSignal } from 'node:stream'
import type { Resources } from '../../admin/resources/declared.ts'
import { loadResourceFiles } from '../../admin/resources/file/load.ts'
import { creationProblem } from '../../admin/resources/internal-names.ts'
import { reviewResources } from '../../admin/resources/review.ts'
import { placed } from '../../admin/resources/step.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { usageProblem } from '../../node/exit-codes.ts'
import { type Context, interruptedError, usageError } from './context.ts'
import { counted } from './output.ts'

export interface SourceFlags {
  readonly file: readonly string[]
  readonly dryRun?: boolean
}

const notChecked = "passwords, the ranges of settings, your rights, and the effect on the cluster's present resources and records"

export async function loadFiles(context: Context, { file, dryRun = false }: SourceFlags): Promise<Resources> {
  if (file.includes('-') && !dryRun && context.flags.yes !== true)
    throw usageError('Standard input holds the file, so pass --yes or --dry-run.')
  const { resources } = await read(context, file)
  // The plan refuses an internal topic whether or not it exists. The other problems of a review depend on what the cluster has stored.
  const problems = [...(resources.topics ?? []), ...(resources.queues ?? [])].flatMap((it) => {
    const problem = creationProblem(it)
    return problem === null ? [] : placed(it, problem)
  })
  if (problems.length > 0) throw usageProblem(problems)
  return resources
}

/** `apply --check` */
export async function checkFiles(context: Context, flags: SourceFlags): Promise<void> {
  const { resources, files } = await read(context, flags.file)
  const { problems, warnings } = reviewResources(resources)
  for (const warning of warnings) context.note(`Warning: ${warning}`)
  if (problems.length > 0) throw usageProblem(problems)
  const { topics = [], queues = [], users = [], groups = [], quotas = [], cluster } = resources
  const lists = { topic: topics, queue: queues, user: users, group: groups, quota: quotas, 'cluster setting': [...(cluster?.config ?? [])] }
  const counts = Object.entries(lists).flatMap(([noun, { length }]) => (length === 0 ? [] : counted(length, noun)))
  context.print({ files, warnings }, () => [`Checked ${counted(files.length, 'file')}: ${counts.join(', ') || 'no resources'}.`])
  context.note(`Not checked: ${notChecked}. For those, use --dry-run.`)
}

function read(context: Context, paths: readonly string[]): ReturnType<typeof loadResourceFiles> {
  const { terminal, signal } = context
  if (paths.indexOf('-') !== paths.lastIndexOf('-')) throw usageError('Standard input can be read only once. Pass "-f -" once.')
  const sources = paths.map((it) => (it === '-' ? addAbortSignal(signal, terminal.stdin) : it))
  return loadResourceFiles(sources, terminal.env).catch(lineThrower(context))
}

/** Gives each problem of a file its own line. */
export function lineThrower(context: Context) {
  return (error: unknown): never => {
    if (context.signal.aborted) throw interruptedError()
    throw hasCode(error, 'INVALID_ARGUMENT') ? usageProblem(error.message.split('\n')) : error
  }
}
