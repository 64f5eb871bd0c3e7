// npm run mutate: mutates the files of scripts/lib/mutation/files.mjs, runs their unit tests, and prints each surviving mutant as a diff.
//   npm run mutate                     the lines that differ from the merge base with the upstream branch or main, committed or not
//   npm run mutate -- --base HEAD~3    the same, with another base
//   npm run mutate -- compare-logs     the whole of each listed file whose path contains one of the words
//   npm run mutate -- --all            the whole of every listed file
// Exits 1 if a mutant survives, and 2 if a file cannot be checked. See docs/internals/mutation-testing.md.
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { changedFiles } from './lib/changed-files.mjs'
import { changedLines } from './lib/mutation/logic.mjs'
import { mutateFile } from './lib/mutation/mutate-file.mjs'
import { exitWithUsage, optionsAndWordsOf } from './lib/options.mjs'

/** This path and those in the list are relative to the working directory, which npm sets to the root of the checkout. */
const listPath = 'scripts/lib/mutation/files.mjs'

const { values, words } = optionsAndWordsOf({ base: { type: 'string' }, all: { type: 'boolean', default: false } })
const selectors = [values.base !== undefined, values.all, words.length > 0]
if (selectors.filter(Boolean).length > 1) exitWithUsage('Give only one of --base, --all and words.')
if (!existsSync(listPath)) exitWithUsage('Run this command in the root of the checkout.')

const { testsByFile } = await import(pathToFileURL(listPath).href)
const listed = Object.keys(testsByFile)
const wholeFile = (path) => ({ path, tests: testsByFile[path], lines: [{ first: 1, last: Infinity }] })

function namedTargets() {
  const unknown = words.find((word) => !listed.some((path) => path.includes(word)))
  if (unknown !== undefined) exitWithUsage(`No path in ${listPath} contains ${JSON.stringify(unknown)}.`)
  return listed.filter((path) => words.some((word) => path.includes(word))).map(wholeFile)
}

function changedTarget(path, commit) {
  const args = ['diff', '--unified=0', '--inter-hunk-context=0', '--no-color', '--no-ext-diff', commit, '--', path]
  const diff = execFileSync('git', args, { encoding: 'utf8', maxBuffer: Infinity })
  const isUntracked = diff === ''
  return isUntracked ? wholeFile(path) : { ...wholeFile(path), lines: changedLines(diff) }
}

function changedTargets() {
  let changes
  try {
    changes = changedFiles(process.cwd(), values.base)
  } catch (error) {
    exitWithUsage(error.message)
  }
  const paths = listed.filter((path) => changes.paths.includes(path))
  if (paths.length === 0) process.stdout.write(`No file of ${listPath} differs from ${changes.base}. Name a file, or use --all.\n`)
  return paths.map((path) => changedTarget(path, changes.commit))
}

function selectTargets() {
  if (values.all) return listed.map(wholeFile)
  return words.length > 0 ? namedTargets() : changedTargets()
}

let survivors = 0
for (const target of selectTargets()) {
  try {
    survivors += await mutateFile(target)
  } catch (error) {
    process.stderr.write(`Cannot mutate ${target.path}. ${error.message}\n`)
    process.exitCode = 2
  }
}
if (survivors > 0) {
  process.stdout.write('Add a test for each survivor. If one changes nothing, say why: // Stryker disable next-line MUTATOR: reason\n')
  process.exitCode ??= 1
}
