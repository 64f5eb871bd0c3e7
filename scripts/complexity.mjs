// Refuses a new function with over 20 paths, and the growth of one that scripts/complex-functions.json lists. `npm run check` runs it.
//   node scripts/complexity.mjs [FILE…]
//   node scripts/complexity.mjs --update     lowers the list to today's counts; it never raises or adds one
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { lintedDirectories, linter } from './lib/check-steps.mjs'
import { exitWithUsage, optionsAndWordsOf } from './lib/options.mjs'
import { checkAllowances, complexFunctionOf, unexplainedExemptions } from './lib/path-limit.mjs'
import { root } from './lib/paths.mjs'

/** Relative to the working directory, so that `npm run check:staged` reads the staged list. */
const listPath = 'scripts/complex-functions.json'

const { values, words } = optionsAndWordsOf({ update: { type: 'boolean', default: false } })
if (values.update && words.length > 0) exitWithUsage('--update takes no files.')
const isWholeTree = words.length === 0

function lint(...args) {
  const config = join(root, 'scripts', 'lib', 'path-limit.json')
  const targets = isWholeTree ? lintedDirectories : words
  const command = [linter, '--config', config, '--disable-nested-config', '--no-error-on-unmatched-pattern', ...args, ...targets]
  return spawnSync(process.execPath, command, { encoding: 'utf8', maxBuffer: Infinity, stdio: ['ignore', 'pipe', 'inherit'] }).stdout
}

function writeList(allowances) {
  const lines = Object.keys(allowances)
    .sort()
    .map((file) => `  ${JSON.stringify(file)}: ${JSON.stringify(allowances[file])}`)
  writeFileSync(listPath, `{\n${lines.join(',\n')}\n}\n`)
}

const files = lint('--debug=files').split(/\r?\n/).filter(existsSync)
const functions = files.length === 0 ? [] : JSON.parse(lint('--format=json')).diagnostics.map(complexFunctionOf)
const allowances = existsSync(listPath) ? JSON.parse(readFileSync(listPath, 'utf8')) : {}
const { refused, needed } = checkAllowances(functions, allowances)

const problems = refused.map(
  ({ file, line, name, paths, allowed }) =>
    `${file}:${line}: ${name} has ${paths} paths, and may have ${allowed}. Classify its facts into named situations (docs/internals/safety-rules.md).`,
)
for (const file of files) {
  for (const line of unexplainedExemptions(readFileSync(file, 'utf8')))
    problems.push(`${file}:${line}: exempt one function, with its reason (docs/internals/safety-rules.md).`)
}
if (values.update) writeList(needed)
else if (isWholeTree && !isDeepStrictEqual(needed, allowances))
  problems.push(`${listPath} allows more paths than the code has. Run: node scripts/complexity.mjs --update`)

for (const problem of problems) process.stdout.write(`${problem}\n`)
process.exitCode = problems.length === 0 ? 0 : 1
