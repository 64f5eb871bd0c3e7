// Counts the machine instructions of each operation under valgrind, beside the last release. A busy machine hardly changes the counts.
// It needs Linux, valgrind and a built checkout, and takes about a minute for each operation and build.
//   node bench/instructions.mjs
//   --only single,job       the operations: batch, single, durable, fetch, consume, job
//   --baseline ../old/dist  another build or release to compare with, or "none"
//   --functions 40          also lists the functions with the most instructions of their own
// The exit status is 1 if an operation needs over 3 % more instructions than in the last release, without a stated reason.
import { resolve } from 'node:path'
import { exitWithUsage, optionsOf } from '../scripts/lib/options.mjs'
import { dist } from '../test/rig/build.mjs'
import { onPath } from '../test/rig/peers.mjs'
import { releasedDist, releases } from '../test/rig/released.mjs'
import { count } from './instructions/count.mjs'
import { operations } from './instructions/operations.mjs'
import { lastRelease, problemOf } from './instructions/rises.mjs'

const options = optionsOf({
  only: { type: 'string', default: Object.keys(operations).join() },
  baseline: { type: 'string', default: lastRelease },
  functions: { type: 'string', default: '0' },
})
const names = options.only.split(',')
const functionCount = Number(options.functions)
if (!names.every((it) => Object.hasOwn(operations, it))) exitWithUsage(`--only must be among ${Object.keys(operations).join()}`)
if (!Number.isInteger(functionCount) || functionCount < 0) exitWithUsage('--functions must be a whole number')
if (onPath('valgrind') === undefined) exitWithUsage('The counts need valgrind. Install it, for example with apt-get install valgrind.')

const distOf = (baseline) => (Object.hasOwn(releases, baseline) ? releasedDist(releases[baseline]) : resolve(baseline))
const builds = [...(options.baseline === 'none' ? [] : [[options.baseline, distOf(options.baseline)]]), ['this build', dist]]
const format = (value) => value.toLocaleString('en-US', { maximumFractionDigits: value < 1 ? 3 : value < 1000 ? 1 : 0 })
const printRow = (cells) => console.log(`| ${cells.join(' | ')} |`)

const columns = ['Operation', 'Build', 'Instructions', 'Ratio', 'Garbage collector', 'Allocated bytes', 'System calls', 'Clock reads']
printRow(columns)
printRow(columns.map(() => '---'))
const notes = []
for (const name of names) {
  let baseline
  for (const [build, directory] of builds) {
    const counts = await count(directory, operations[name], { namesFunctions: functionCount > 0 })
    const { instructions, collector, allocatedBytes, systemCalls, clockReads, byFunction } = counts
    baseline ??= instructions
    const ratio = instructions / baseline
    const others = [collector, allocatedBytes, systemCalls, clockReads].map(format)
    printRow([operations[name].title, build, format(instructions), ratio.toFixed(3), ...others])
    const functions = byFunction.slice(0, functionCount).map(([owner, own]) => `${format(own).padStart(9)}  ${owner.slice(0, 120)}`)
    if (functionCount > 0) notes.push([`${operations[name].title}, ${build}:`, ...functions].join('\n'))
    const problem = options.baseline === lastRelease ? problemOf(name, ratio) : null
    if (problem === null) continue
    notes.push(problem)
    process.exitCode = 1
  }
}
for (const note of notes) console.log(`\n${note}`)
process.exit()
