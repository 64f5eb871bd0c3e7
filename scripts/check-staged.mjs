// npm run check:staged: conflict markers, whitespace, types, lint and formatting of the next commit.
// It checks a copy of git's index, so it notices a file that was not added, and never touches the working tree.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { complexityStep, formatStep, formattedFiles, lintedDirectories, lintStep, runSteps, typeStep } from './lib/check-steps.mjs'
import { maybeInstall } from './lib/compile.mjs'

const git = (args, options) => execFileSync('git', args, { encoding: 'utf8', maxBuffer: Infinity, ...options }).trimEnd()

process.chdir(git(['rev-parse', '--show-toplevel']))
/** Below the checkout, so that imports find its packages. */
const copy = join(process.cwd(), '.build', 'staged')

function stagedFiles(patterns, ...options) {
  const pathspecs = patterns.map((it) => `:(glob)${it}`)
  return git(['diff', '--cached', '--name-only', '--no-renames', '-z', ...options, '--', ...pathspecs])
    .split('\0')
    .slice(0, -1)
}

/** The copy has its own index, so git rewrites only the files that differ from the last run. */
function updateCopy() {
  mkdirSync(copy, { recursive: true })
  const env = { ...process.env, GIT_INDEX_FILE: join(copy, '.index') }
  git([`--work-tree=${copy}`, 'read-tree', '--reset', '-u', git(['write-tree'])], { env })
}

/** A deleted file, a setting or a package can break the types too. */
function typeSteps(name, project, sources) {
  if (stagedFiles([...sources, 'tsconfig.json', 'package-lock.json']).length === 0) return []
  return [typeStep(name, project, '--noEmit', '--incremental', '--tsBuildInfoFile', `${project}/.tsbuildinfo`)]
}

function fileSteps(step, patterns, ...options) {
  const files = stagedFiles(patterns, '--diff-filter=d')
  return files.length === 0 ? [] : [step(...options, ...files)]
}

if (git(['ls-files', '--unmerged']) !== '') {
  console.error('Some files have unresolved conflicts. Resolve them, and stage them with "git add".')
  process.exit(1)
}
if (stagedFiles([]).length === 0) {
  console.log('Nothing is staged. Stage your change with "git add".')
  process.exit(0)
}
if (spawnSync('git', ['--no-pager', 'diff', '--cached', '--check'], { stdio: 'inherit' }).status !== 0) process.exit(1)
console.log('ok   conflict markers and whitespace')

maybeInstall()
updateCopy()
// The console imports types from src/.
const types = [...typeSteps('types', '.', ['src']), ...typeSteps('console types', 'console', ['src', 'console'])]
const allowsOtherFiles = '--no-error-on-unmatched-pattern'
const style = [
  ...fileSteps(formatStep, formattedFiles, allowsOtherFiles),
  ...fileSteps(lintStep, lintedDirectories, allowsOtherFiles),
  ...fileSteps(complexityStep, lintedDirectories),
]
await Promise.all([runSteps(types, copy), runSteps(style, copy)])
