// The results of long runs: a directory with one append-only file for each run, so that runs need no lock, and directories can be merged.
import { randomBytes } from 'node:crypto'
import { appendFileSync, readdirSync, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import * as v from 'valibot'
import { makeDirectories, pathExists } from '../../node/system/files.ts'

const resultSchema = v.object({
  id: v.string(),
  check: v.string(),
  fingerprint: v.string(),
  commit: v.string(),
  /** Git's id of the commit's files. It stays when the commit is reworded or rebased without a change. */
  tree: v.string(),
  atMs: v.number(),
  /** `skipped` lacked a tool or had no verdict. `stopped` was still running when its run ended. */
  outcome: v.picklist(['passed', 'failed', 'skipped', 'stopped']),
  /** The CPU time of seeds, or the duration of a mutant or a test file. */
  ms: v.number(),
  seeds: v.optional(v.object({ from: v.number(), count: v.number() })),
  reason: v.optional(v.string()),
  /** Repeats a failure. */
  command: v.optional(v.string()),
})

export type Result = Readonly<v.InferOutput<typeof resultSchema>>

const extension = '.ndjson'

/** It lies outside every checkout and cache, because both get deleted. */
export function resultsDirectory(env: NodeJS.ProcessEnv): string {
  const { ODRADEK_LONG_RUN_RESULTS: chosen = '', XDG_STATE_HOME: state = '' } = env
  if (chosen !== '') return resolve(chosen)
  return join(state === '' ? join(homedir(), '.local', 'state') : state, 'odradek', 'long-run')
}

export const newId = (): string => randomBytes(4).toString('hex')

function parseLine(line: string, position: string): Result {
  try {
    return v.parse(resultSchema, JSON.parse(line))
  } catch {
    throw new Error(`${position} is not a result of a long run. Repair or delete that line.`)
  }
}

/** Oldest first. A line without a newline was torn by a crash, and is ignored. Other damage is an error, because it could hide a failure. */
export function readResults(directory: string): Result[] {
  const names = pathExists(directory) ? readdirSync(directory).filter((name) => name.endsWith(extension)) : []
  const results = names.flatMap((name) => {
    const path = join(directory, name)
    const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1)
    return lines.map((line, index) => parseLine(line, `${path}:${index + 1}`))
  })
  return results.sort((a, b) => a.atMs - b.atMs)
}

/** Returns the function that appends to a new file. It creates the file at once, so that a directory that is not writable costs no work. */
export function createResultsFile(directory: string, startedAt: Date): (result: Result) => void {
  const path = join(directory, `${startedAt.toISOString().slice(0, 10)}-${newId()}${extension}`)
  makeDirectories(directory)
  appendFileSync(path, '')
  return (result) => appendFileSync(path, `${JSON.stringify(result)}\n`, { flush: true })
}
