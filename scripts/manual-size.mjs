// Fails when the manual's written pages have outgrown the word counts in scripts/manual-size.json. `npm run check` runs it.
//   node scripts/manual-size.mjs
//   node scripts/manual-size.mjs --update     records today's counts
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sizeProblems, wordCountsOf } from './lib/manual-rules.mjs'
import { optionsOf } from './lib/options.mjs'
import { root } from './lib/paths.mjs'

const options = optionsOf({ update: { type: 'boolean' } })
const file = join(root, 'scripts', 'manual-size.json')
const counts = wordCountsOf(root)
if (options.update) writeFileSync(file, `${JSON.stringify(counts, null, 2)}\n`)

const problems = sizeProblems(counts, JSON.parse(readFileSync(file, 'utf8')))
for (const problem of problems) process.stdout.write(`${problem}\n`)
process.exitCode = problems.length === 0 ? 0 : 1
