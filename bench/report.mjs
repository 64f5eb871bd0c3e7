// The page and the chart, from a file of results alone.
import { cases, meets } from './cases.mjs'
import { chart, timesText } from './chart.mjs'
import { jvm } from './java.mjs'
import { strangersMax, summaryOf } from './results.mjs'
import { kafkaHeap, minInsync, replicas } from './subject.mjs'

/** @typedef {import('./results.mjs').Results} Results */
/** @typedef {import('./results.mjs').Summary} Summary */
/** @typedef {import('./cases.mjs').Case} Case */
/** @typedef {{ case: Case, ours: Summary | null, kafkas: Summary | null, bare: Summary | null }} Row */

const chartName = 'benchmarks.svg'

/** Three digits that count, thousands apart. @param {number} value */
export function figureText(value) {
  if (Math.abs(value) >= 100) return Math.round(value).toLocaleString('en-US')
  return String(Number(value.toPrecision(3)))
}

/** @param {Summary | null} summary */
function summaryText(summary) {
  if (summary === null) return '–'
  const spread = summary.rounds === 1 ? '' : ` (${figureText(summary.min)}–${figureText(summary.max)})`
  return `${figureText(summary.median)}${spread}`
}

/** @param {Case} given */
function barText({ bar, unit }) {
  if (bar === null) return 'none set'
  const sign = bar.rule === 'at-least' ? '≥' : '≤'
  return bar.of === 'ratio' ? `${sign} ${bar.value} × Kafka` : `${sign} ${figureText(bar.value)} ${unit}`
}

/** @param {Row} row */
function verdict({ case: { bar }, ours, kafkas }) {
  if (bar === null) return ''
  if (ours === null || (bar.of === 'ratio' && kafkas === null)) return '?'
  return meets(bar, ours.median, kafkas?.median ?? Number.NaN) ? 'yes' : '**no**'
}

/** @param {Row} row */
const ratioOf = ({ ours, kafkas }) => (ours === null || kafkas === null || kafkas.median === 0 ? null : ours.median / kafkas.median)

/** How many times better we are. @param {Row} row */
function betterBy(row) {
  const ratio = ratioOf(row)
  if (ratio === null) return null
  return row.case.better === 'more' ? ratio : 1 / ratio
}

/** The goal in the same measure, for those of them that are ratios. @param {Case} given */
const goalOf = ({ bar }) => (bar === null || bar.of === 'figure' ? null : bar.rule === 'at-least' ? bar.value : 1 / bar.value)

/** @param {Results} results @returns {Row[]} */
export function rowsOf(results) {
  const measured = new Set(results.measured.map(({ name }) => name))
  return cases
    .filter(({ name }) => measured.has(name))
    .map((it) => {
      const of = (/** @type {import('./subject.mjs').System} */ system) => summaryOf(results, it.name, system)
      return { case: it, ours: of('odradek'), kafkas: of('kafka'), bare: of('bare') }
    })
}

/** @param {Row} row */
function line(row) {
  const { title, unit } = row.case
  const ratio = ratioOf(row)
  const cells = [title, unit, summaryText(row.ours), summaryText(row.kafkas), ratio === null ? '–' : timesText(ratio), barText(row.case)]
  return `| ${[...cells, verdict(row)].join(' | ')} |`
}

/** @param {readonly Row[]} rows */
function losses(rows) {
  const missed = rows.filter((row) => verdict(row) === '**no**').map(({ case: { title } }) => title)
  const behind = rows.filter((row) => (betterBy(row) ?? 1) < 1).map(({ case: { title } }) => title)
  return [
    behind.length === 0 ? 'Kafka is ahead in none of these.' : `Kafka is ahead in: ${behind.join('; ')}.`,
    missed.length === 0 ? 'No goal is missed.' : `Goals that are missed: ${missed.join('; ')}.`,
  ]
}

/** Beside each goal that is missed, what the machine allows at all. @param {readonly Row[]} rows */
function limits(rows) {
  const body = rows.flatMap((row) => {
    const { bar, title, unit } = row.case
    if (bar === null || row.bare === null || verdict(row) !== '**no**') return []
    const goal = bar.value * (bar.of === 'ratio' ? (row.kafkas?.median ?? Number.NaN) : 1)
    const cells = [title, unit, summaryText(row.ours), figureText(goal), summaryText(row.bare), verdict({ ...row, ours: row.bare })]
    return [`| ${cells.join(' | ')} |`]
  })
  if (body.length === 0) return []
  return [
    '## What the machine allows',
    '',
    'The goals that are missed, and the same work in the same run with three Node processes that are no brokers: they write what comes to files and pass it on to each other, look at no',
    'record, check nothing, elect nobody, and answer fetches from memory. What they miss by far is beyond a broker in Node here.',
    'Where they come out worse than Odradek, and for a ratio of two costs, their figure is no limit. [What stands between](../concepts/speed.md#goals-that-are-missed-and-what-stands-in-the-way).',
    '',
    '| Missed | Unit | Odradek | The goal comes to | Bare processes | They meet it |',
    '|---|---|---|---|---|---|',
    ...body,
    '',
  ]
}

/** Load alone should depose nobody. @param {Results} results */
function electionsText({ measured }) {
  const watched = measured.filter(({ elections }) => elections !== undefined)
  if (watched.length === 0) return []
  const shaken = watched.filter(({ elections }) => elections !== 0).map(({ name, system, round }) => `${name}, ${system}, round ${round}`)
  const where = shaken.length === 0 ? `none of ${watched.length} measurements` : shaken.join('; ')
  return [`A controller was elected, or a broker lost what it led, in: ${where}.`, '']
}

/** @param {Results} results */
function doubts(results) {
  const disturbed = results.measured.filter(({ strangers }) => strangers > strangersMax)
  const failed = results.measured.filter(({ value }) => value === null)
  return [
    ...(results.quick
      ? ['This was a quick run: short, with cold virtual machines. It shows that all works, and no figure of it is to be quoted.']
      : []),
    ...(disturbed.length === 0
      ? []
      : [
          `While ${disturbed.length} of ${results.measured.length} measurements ran, something else used more than ${strangersMax * 100} % of a processor: ` +
            'these figures are worth less.',
        ]),
    ...failed.map(({ name, system, round, why }) => `Failed: ${name}, ${system}, round ${round}: ${(why ?? '').split('\n')[0]}`),
  ]
}

/** A detail of a measurement, where it has it. @param {unknown} details @param {...string} path */
function detail(details, ...path) {
  const value = path.reduce((found, key) => (typeof found === 'object' && found !== null ? Reflect.get(found, key) : undefined), details)
  return typeof value === 'number' ? value : null
}

/** What lies beside the figures: latency, processor, memory, bytes. @param {Results} results @param {readonly Row[]} rows */
function beside(results, rows) {
  /** @type {[string, (details: unknown) => number | null][]} */
  const columns = [
    ['p50 ms', (it) => detail(it, 'latency', 'p50')],
    ['p99 ms', (it) => detail(it, 'latency', 'p99')],
    ['p99.9 ms', (it) => detail(it, 'latency', 'p999')],
    ['max ms', (it) => detail(it, 'latency', 'max')],
    ["brokers' CPU, ms/MB", (it) => detail(it, 'brokers', 'cpuMsPerMB')],
    ['bytes through system calls per byte', (it) => detail(it, 'brokers', 'callBytesPerByte')],
    ['memory of three, MiB', (it) => detail(it, 'brokers', 'rssMiB') ?? detail(it, 'rssMiB')],
    ["generator's CPU, cores", (it) => detail(it, 'generatorCpu')],
  ]
  const body = rows.flatMap(({ case: { name, title } }) =>
    /** @type {const} */ (['odradek', 'kafka']).flatMap((system) => {
      const last = results.measured.filter((it) => it.name === name && it.system === system && it.value !== null).at(-1)
      const cells = columns.map(([, read]) => read(last?.details)).map((value) => (value === null ? '' : figureText(value)))
      return cells.every((cell) => cell === '') ? [] : [`| ${title} | ${system} | ${cells.join(' | ')} |`]
    }),
  )
  if (body.length === 0) return []
  const head = ['Case', 'System', ...columns.map(([name]) => name)]
  return ['## Beside the figures', '', 'Of the last round.', '', `| ${head.join(' | ')} |`, `|${'---|'.repeat(head.length)}`, ...body, '']
}

/** @param {import('./floor.mjs').Floor | undefined} floor */
function floorText(floor) {
  if (floor === undefined) return []
  const { newPage, knownPage, message } = floor
  return [
    `- The floor, in processor time: ${figureText(newPage)} ms to write a MB to a file (${figureText(knownPage)} ms where its pages are in memory already), and each MB is written three times;`,
    `  ${figureText(message)} ms for a message and its answer between two bare Node processes that do nothing else, 30 times a second.`,
  ]
}

/**
 * What was the same for most of the cases, and the others by name.
 * @param {readonly import('./results.mjs').Measured[]} measured @param {(it: import('./results.mjs').Measured) => string | undefined} of
 * @returns {{ most: string | undefined, others: { what: string, names: string }[] }}
 */
function mostAndOthers(measured, of) {
  const titles = new Map(cases.map(({ name, title }) => [name, title]))
  /** @type {Map<string, Set<string>>} */
  const found = new Map()
  for (const it of measured) {
    const what = of(it)
    if (what !== undefined) found.set(what, (found.get(what) ?? new Set()).add(titles.get(it.name) ?? it.name))
  }
  const [most, ...others] = [...found].sort(([, a], [, b]) => b.size - a.size)
  return { most: most?.[0], others: others.map(([what, names]) => ({ what, names: [...names].join('; ') })) }
}

/** Where the data lay. @param {Results} results */
function fileSystemText({ measured }) {
  const { most, others } = mostAndOthers(measured, ({ fileSystem }) => fileSystem)
  if (most === undefined) return []
  const memory = most === 'tmpfs' ? ', which is memory: what a disk would add is left out for both' : ''
  return [`- The brokers' data on ${most}${memory}${others.map(({ what, names }) => `; on ${what} for: ${names}`).join('')}.`]
}

/** @param {Results} results */
function buildText({ measured, versions }) {
  const ours = measured.filter(({ system }) => system === 'odradek')
  const { most = versions.odradek, others } = mostAndOthers(ours, ({ build }) => build)
  return `${most}${others.map(({ what, names }) => `, ${what} (for ${names})`).join('')}`
}

/** @param {Results} results */
function roundsText(results) {
  if (results.rounds === 1) return '1 round'
  const hasFewer = rowsOf(results).some(({ ours }) => ours !== null && ours.rounds < results.rounds)
  return hasFewer ? `Up to ${results.rounds} rounds (one where there are no brackets)` : `${results.rounds} rounds`
}

/** @param {Results} results */
function conditions(results) {
  const { machine, versions, began, loadBefore, floor } = results
  return [
    '## How it was measured',
    '',
    `- ${machine.processors} × ${machine.processor}, ${machine.memoryGiB} GiB, ${machine.system}; load average ${loadBefore} when it began (${began.slice(0, 10)}).`,
    `- Odradek ${buildText(results)} on Node ${versions.node}; Apache Kafka ${versions.kafka} on Java ${versions.java}, heap ${kafkaHeap} for each broker.`,
    `- Three brokers that are controllers too, on one machine with what makes the load; replication factor ${replicas}, min.insync.replicas ${minInsync}, acks=all, all else as it comes.`,
    ...fileSystemText(results),
    '- Before each case as much free memory as it may write is used once and given back: a virtual machine may have returned it to its host, and whoever writes',
    '  there next pays several times what the writing costs. Before a broker’s answers to next to nothing are timed, the machine is left alone until it has done returning.',
    `- ${roundsText(results)}, the systems alternating within each; a cluster is started afresh for each round and warmed up. Medians, with least and most in brackets.`,
    `- "Java" and "consume" are Kafka's own tools (\`${jvm.slice(1, 3).join(' ')}\`), the first tenth of the records not counted. Its producer is given the records in a file`,
    '  (`--payload-file`): making them would keep it from more than 60 MB/s. The others use a generator of prepared batches, six partitions,',
    '  one connection to each broker with five requests in flight where nothing else is said. Its latencies at a given rate count from when a request was due.',
    ...floorText(floor),
    '- MB are millions of bytes of values; for fetches, of batches. Run it: `npm run bench`.',
    '',
  ]
}

/** @param {Results} results @returns {{ page: string, svg: string }} */
export function report(results) {
  const rows = rowsOf(results)
  const lines = rows.flatMap((row) => {
    const better = betterBy(row)
    return better === null ? [] : [{ title: row.case.title, better, goal: goalOf(row.case) }]
  })
  const page = [
    '# Beside Apache Kafka, in figures',
    '',
    'Made by `npm run bench`; not to be edited by hand.',
    '',
    ...doubts(results).flatMap((text) => [`> ${text}`, '']),
    `![How many times better than Apache Kafka, case by case](${chartName})`,
    '',
    '| Case | Unit | Odradek | Kafka | Odradek ÷ Kafka | Goal | Met |',
    '|---|---|---|---|---|---|---|',
    ...rows.map(line),
    '',
    ...losses(rows).flatMap((text) => [text, '']),
    ...electionsText(results),
    ...limits(rows),
    ...conditions(results),
    ...beside(results, rows),
  ]
  return { page: `${page.join('\n').trimEnd()}\n`, svg: chart(lines, 'Times better than Apache Kafka (the mark is the goal)') }
}
