// The files that differ from a base commit.
import { spawnSync } from 'node:child_process'

const defaultBases = ['@{upstream}', 'main', 'origin/main']

/**
 * Compares the working tree, untracked files included, with the merge base of HEAD and `base`. A renamed file counts under both names.
 * @param {string} directory @param {string} [base] @returns {{ base: string, commit: string, paths: string[] }}
 */
export function changedFiles(directory, base) {
  const git = (...args) => spawnSync('git', args, { cwd: directory, encoding: 'utf8', maxBuffer: Infinity })
  const pathsOf = (...args) => {
    const { status, stdout, stderr } = git(...args)
    if (status !== 0) throw new Error(`git ${args[0]} failed: ${stderr.trim()}`)
    return stdout.split('\0').slice(0, -1)
  }
  const candidates = base === undefined ? defaultBases : [base]
  for (const name of candidates) {
    const { status, stdout } = git('merge-base', '--end-of-options', 'HEAD', name)
    if (status !== 0) continue
    const commit = stdout.trim()
    const tracked = pathsOf('diff', '-z', '--name-only', '--no-renames', '--relative', commit, '--')
    const untracked = pathsOf('ls-files', '-z', '--others', '--exclude-standard')
    return { base: name, commit, paths: [...new Set([...tracked, ...untracked])] }
  }
  throw new Error(
    `git finds no common ancestor of HEAD and ${candidates.join(' or ')}. In a git clone, name a branch or commit with --base.`,
  )
}
