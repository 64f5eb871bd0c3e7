// Asks git how a commit relates to the results of earlier runs.
import { spawnSync } from 'node:child_process'
import type { History } from './coverage.ts'
import type { Result } from './results.ts'

/** Each comparison starts git, and older trees are too far away in any case. */
const treesComparedMax = 50
/** A change to one of these affects only the checks that have it in their fingerprint. */
const notCode = /\.(md|png|gif|svg|test\.ts|test\.mjs)$|^test\/system\/sabotage\/mutants\//

export const isCode = (path: string): boolean => !notCode.test(path)

/** Null if git fails. */
function git(repository: string, ...args: string[]): string | null {
  const { status, stdout } = spawnSync('git', args, { cwd: repository, encoding: 'utf8', maxBuffer: Infinity })
  return status === 0 ? stdout : null
}

/** A change without lines, as to a binary file or a mode, has no known size. */
function countChangedLines(repository: string, tree: string, commit: string): number {
  const table = git(repository, 'diff-tree', '-r', '--numstat', '-z', '--end-of-options', tree, commit, '--')
  if (table === null) return Infinity
  let total = 0
  for (const row of table.split('\0').slice(0, -1)) {
    const [added, deleted, path = ''] = row.split('\t')
    if (!isCode(path)) continue
    const lines = Number(added) + Number(deleted)
    total += lines > 0 ? lines : Infinity
  }
  return total
}

/** The ids in the `Fixes:` lines of the commit and its ancestors. */
function readFixedIds(repository: string, commit: string): Set<string> {
  const messages = git(repository, 'log', '--format=%B', '--grep=^Fixes:', commit, '--') ?? ''
  const lines = messages.split('\n').filter((line) => line.startsWith('Fixes:'))
  return new Set(lines.flatMap((line) => line.match(/\b[0-9a-f]{8}\b/g) ?? []))
}

/** `results` are oldest first. */
export function readHistory(repository: string, commit: string, results: readonly Result[]): History {
  const ownTree = git(repository, 'rev-parse', `${commit}^{tree}`)?.trim()
  const recentTrees = [...new Set(results.map((it) => it.tree).reverse())].slice(0, treesComparedMax)
  const changedLines = new Map(recentTrees.map((tree) => [tree, countChangedLines(repository, tree, commit)]))
  const fixedIds = readFixedIds(repository, commit)
  return {
    changedLinesSince: (tree) => (tree === ownTree ? 0 : (changedLines.get(tree) ?? Infinity)),
    isFixed: (failureId) => fixedIds.has(failureId),
  }
}
