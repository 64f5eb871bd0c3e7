// Runs a process under valgrind's callgrind, and reads the counts of its main thread.
import { execFile } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'

/** Nothing is counted within these functions of V8, which compile code or discard it. */
const compilerEntries = ['Optimize*', 'Compile*', 'BytecodeBudgetInterrupt*', 'NotifyDeoptimized*']
/** Not the lambda within it, whose name has the same start. */
const isCollector = (name) => /^v8::internal::Heap::CollectGarbage\([^)]*\)$/.test(name)
/** Without valgrind, these calls do not enter the kernel. */
const isClockRead = (name) => /clock_gettime|gettimeofday/.test(name)

/** The command that precedes Node's. Counting is off until `startCounting`. @param {string} directory */
export function callgrindCommand(directory) {
  return [
    'valgrind',
    '--quiet',
    '--tool=callgrind',
    '--instr-atstart=no',
    ...compilerEntries.map((name) => `--toggle-collect=v8::internal::Runtime_${name}`),
    '--collect-atstart=yes',
    '--separate-threads=yes',
    '--collect-systime=yes',
    '--dump-before=uv_loadavg',
    '--dump-instr=yes',
    '--dump-line=no',
    '--compress-pos=no',
    `--callgrind-out-file=${join(directory, 'counts')}`,
  ]
}

/** The process must run meanwhile, to notice the command. @param {number} pid */
export function startCounting(pid) {
  return promisify(execFile)('vgdb', [`--pid=${pid}`, '--max-invoke-ms=0', 'instrumentation', 'on'])
}

/** Returns a function that names the compiled JavaScript at an address, from the file of `--perf-basic-prof`. @param {number} pid */
function javaScriptNames(pid) {
  const path = `/tmp/perf-${pid}.map`
  const lines = existsSync(path) ? readFileSync(path, 'utf8').trim().split('\n') : []
  const ranges = lines.map((line) => /^(?:0x)?(\w+) (\w+) (.*)/.exec(line)).filter((it) => it !== null)
  const pageBytes = 4096
  const byPage = new Map()
  for (const [, startText, sizeText, name] of ranges) {
    const start = Number.parseInt(startText, 16)
    const range = { start, end: start + Number.parseInt(sizeText, 16), name: name.replace(/ \S*\/(?=[^/]*$)/, ' ') }
    // Later code replaces earlier code at the same address.
    for (let page = Math.floor(start / pageBytes); page * pageBytes < range.end; page += 1)
      byPage.set(page, [range, ...(byPage.get(page) ?? [])])
  }
  return (address) => byPage.get(Math.floor(address / pageBytes))?.find((it) => it.start <= address && address < it.end)?.name
}

/** The own cost of each instruction, or the whole cost of a call to `callee`, in the format of https://valgrind.org/docs/manual/cl-format.html. @param {string} text */
function* costsIn(text) {
  const names = new Map()
  let name = ''
  let callee = ''
  let isCallCost = false
  for (const line of text.split('\n')) {
    const named = /^(c?fn)=(\(\d+\))(?: (.*))?/.exec(line)
    if (named !== null) {
      if (named[3] !== undefined) names.set(named[2], named[3].replace(/'\d+$/, ''))
      if (named[1] === 'fn') name = names.get(named[2])
      else callee = names.get(named[2])
    } else if (line.startsWith('0x')) {
      const [address, instructions = 0, calls = 0] = line.split(' ').map(Number)
      yield { name, callee: isCallCost ? callee : null, address, instructions, calls }
    }
    isCallCost = line.startsWith('calls=')
  }
}

/**
 * The counts between a report and the one before it. The garbage collector's instructions are apart, because they repeat less well.
 * @param {string} directory @param {number} pid @param {number} report the first is 1
 */
export function readCounts(directory, pid, report) {
  const javaScriptAt = javaScriptNames(pid)
  const counts = { instructions: 0, collector: 0, systemCalls: 0, clockReads: 0, byFunction: new Map() }
  for (const { name, callee, address, instructions, calls } of costsIn(readFileSync(join(directory, `counts.${report}-01`), 'utf8'))) {
    if (callee !== null && isCollector(callee)) counts.collector += instructions
    if (callee !== null) continue
    counts[isClockRead(name) ? 'clockReads' : 'systemCalls'] += calls
    counts.instructions += instructions
    const owner = name.startsWith('0x') ? (javaScriptAt(address) ?? '(JavaScript)') : name
    counts.byFunction.set(owner, (counts.byFunction.get(owner) ?? 0) + instructions)
  }
  return { ...counts, instructions: counts.instructions - counts.collector }
}
