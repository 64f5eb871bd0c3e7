// Renders the report page and the chart from a results file.
import { cases, meets } from './cases.mjs'
import { chart, timesText } from './chart.mjs'
import { jvm } from './java.mjs'
import { backgroundCpuMax, summaryOf } from './results.mjs'
import { kafkaHeap, minInsync, replicas } from './subject.mjs'

/** @typedef {import('./results.mjs').Results} Results */
/** @typedef {import('./results.mjs').Summary} Summary */
/** @typedef {import('./cases.mjs').Case} Case */
/** @typedef {{ case: Case, ours: Summary | null, kafka: Summary | null, baseline: Summary | null }} Row */

const chartName = 'benchmarks.svg'

/** Formats a number with at least three significant digits and thousands separators. @param {number} value */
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

/** @param {Case} benchCase */
function goalText({ goal, unit }) {
  if (goal === null) return 'none'
  const sign = goal.rule === 'at-least' ? '≥' : '≤'
  return goal.of === 'ratio' ? `${sign} ${goal.value} × Kafka` : `${sign} ${figureText(goal.value)} ${unit}`
}

/** @param {Row} row */
function verdict({ case: { goal }, ours, kafka }) {
  if (goal === null) return ''
  if (ours === null || (goal.of === 'ratio' && kafka === null)) return '?'
  return meets(goal, ours.median, kafka?.median ?? Number.NaN) ? 'yes' : '**no**'
}

/** @param {Row} row */
const ratioOf = ({ ours, kafka }) => (ours === null || kafka === null || kafka.median === 0 ? null : ours.median / kafka.median)

/** The factor by which Odradek is better than Kafka. @param {Row} row */
function betterBy(row) {
  const ratio = ratioOf(row)
  if (ratio === null) return null
  return row.case.better === 'more' ? ratio : 1 / ratio
}

/** A ratio goal on the scale of `betterBy`; null for other goals. @param {Case} benchCase */
const goalFactor = ({ goal }) => (goal === null || goal.of === 'figure' ? null : goal.rule === 'at-least' ? goal.value : 1 / goal.value)

/** @param {Results} results @returns {Row[]} */
export function rowsOf(results) {
  const measured = new Set(results.measured.map(({ name }) => name))
  return cases
    .filter(({ name }) => measured.has(name))
    .map((it) => {
      const of = (/** @type {import('./subject.mjs').System} */ system) => summaryOf(results, it.name, system)
      return { case: it, ours: of('odradek'), kafka: of('kafka'), baseline: of('bare') }
    })
}

/** @param {Row} row */
function line(row) {
  const { title, unit } = row.case
  const ratio = ratioOf(row)
  const cells = [title, unit, summaryText(row.ours), summaryText(row.kafka), ratio === null ? '–' : timesText(ratio), goalText(row.case)]
  return `| ${[...cells, verdict(row)].join(' | ')} |`
}

/** @param {readonly Row[]} rows */
function losses(rows) {
  const missed = rows.filter((row) => verdict(row) === '**no**').map(({ case: { title } }) => title)
  const behind = rows.filter((row) => (betterBy(row) ?? 1) < 1).map(({ case: { title } }) => title)
  return [
    behind.length === 0 ? 'Kafka is not ahead in any case.' : `Kafka is ahead in: ${behind.join('; ')}.`,
    missed.length === 0 ? 'All goals are met.' : `Missed goals: ${missed.join('; ')}.`,
  ]
}

/** Compares each missed goal with the result of the no-op baseline. @param {readonly Row[]} rows */
function baselineSection(rows) {
  const body = rows.flatMap((row) => {
    const { goal, title, unit } = row.case
    if (goal === null || row.baseline === null || verdict(row) !== '**no**') return []
    const needed = goal.value * (goal.of === 'ratio' ? (row.kafka?.median ?? Number.NaN) : 1)
    const cells = [
      title,
      unit,
      summaryText(row.ours),
      figureText(needed),
      summaryText(row.baseline),
      verdict({ ...row, ours: row.baseline }),
    ]
    return [`| ${cells.join(' | ')} |`]
  })
  if (body.length === 0) return []
  return [
    '## Missed goals and the no-op baseline',
    '',
    'The no-op baseline runs the same workload with three Node processes that only write incoming bytes to files and forward them to each other.',
    'They validate nothing, hold no elections and serve fetches from memory. If the baseline misses a goal by far, no broker in Node can meet it on this machine.',
    'The baseline is not a limit where it does worse than Odradek, or for a ratio of two costs.',
    '',
    '| Case | Unit | Odradek | Result needed | No-op baseline | Met by the baseline |',
    '|---|---|---|---|---|---|',
    ...body,
    '',
  ]
}

/** Reports elections, which load alone should never cause. @param {Results} results */
function electionsText({ measured }) {
  const watched = measured.filter(({ elections }) => elections !== undefined)
  if (watched.length === 0) return []
  const withElections = watched
    .filter(({ elections }) => elections !== 0)
    .map(({ name, system, round }) => `${name}, ${system}, round ${round}`)
  const where = withElections.length === 0 ? `none of ${watched.length} measurements` : withElections.join('; ')
  return [`A controller was elected or a broker lost leadership in: ${where}.`, '']
}

/** @param {Results} results */
function warnings(results) {
  const disturbed = results.measured.filter(({ strangers }) => strangers > backgroundCpuMax)
  const failed = results.measured.filter(({ value }) => value === null)
  return [
    ...(results.quick
      ? ['This was a quick run, with short cases and little warm-up. It only shows that the benchmark works; do not quote its figures.']
      : []),
    ...(disturbed.length === 0
      ? []
      : [
          `During ${disturbed.length} of ${results.measured.length} measurements, other processes used more than ${backgroundCpuMax * 100} % of a core. ` +
            'Those results are less reliable.',
        ]),
    ...failed.map(({ name, system, round, why }) => `Failed: ${name}, ${system}, round ${round}: ${(why ?? '').split('\n')[0]}`),
  ]
}

/** A number from a measurement's details, or null if it is missing. @param {unknown} details @param {...string} path */
function detail(details, ...path) {
  const value = path.reduce((found, key) => (typeof found === 'object' && found !== null ? Reflect.get(found, key) : undefined), details)
  return typeof value === 'number' ? value : null
}

/** The table of secondary results: latency, CPU, memory and bytes. @param {Results} results @param {readonly Row[]} rows */
function detailsSection(results, rows) {
  /** @type {[string, (details: unknown) => number | null][]} */
  const columns = [
    ['p50 ms', (it) => detail(it, 'latency', 'p50')],
    ['p99 ms', (it) => detail(it, 'latency', 'p99')],
    ['p99.9 ms', (it) => detail(it, 'latency', 'p999')],
    ['max ms', (it) => detail(it, 'latency', 'max')],
    ['broker CPU, ms/MB', (it) => detail(it, 'brokers', 'cpuMsPerMB')],
    ['system call bytes per payload byte', (it) => detail(it, 'brokers', 'callBytesPerByte')],
    ['memory of all brokers, MiB', (it) => detail(it, 'brokers', 'rssMiB') ?? detail(it, 'rssMiB')],
    ['load generator CPU, cores', (it) => detail(it, 'generatorCpu')],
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
  return [
    '## Details',
    '',
    'These values are from the last round.',
    '',
    `| ${head.join(' | ')} |`,
    `|${'---|'.repeat(head.length)}`,
    ...body,
    '',
  ]
}

/** @param {import('./calibration.mjs').Calibration | undefined} floor */
function calibrationText(floor) {
  if (floor === undefined) return []
  const { newPage, knownPage, message } = floor
  return [
    `- Minimum CPU cost on this machine: ${figureText(newPage)} ms to write 1 MB to a file (${figureText(knownPage)} ms if its pages are cached; each MB is written three times), and`,
    `  ${figureText(message)} ms for a request and its response between two otherwise idle Node processes, at 30 requests per second.`,
  ]
}

/**
 * Groups the cases by a property. Returns the most common value, and the case titles for each other value.
 * @param {readonly import('./results.mjs').Measured[]} measured
 * @param {(it: import('./results.mjs').Measured) => string | undefined} of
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

/** Names the file systems that held the brokers' data. @param {Results} results */
function fileSystemText({ measured }) {
  const { most, others } = mostAndOthers(measured, ({ fileSystem }) => fileSystem)
  if (most === undefined) return []
  const memory = most === 'tmpfs' ? ', so the results of both systems exclude disk costs' : ''
  return [`- The brokers' data was on ${most}${memory}${others.map(({ what, names }) => `; on ${what} for: ${names}`).join('')}.`]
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
  return hasFewer ? `Up to ${results.rounds} rounds (one for results without a range)` : `${results.rounds} rounds`
}

/** @param {Results} results */
function conditions(results) {
  const { machine, versions, began, loadBefore, floor } = results
  return [
    '## How it was measured',
    '',
    `- ${machine.processors} × ${machine.processor}, ${machine.memoryGiB} GiB, ${machine.system}; load average ${loadBefore} at the start (${began.slice(0, 10)}).`,
    `- Odradek ${buildText(results)} on Node ${versions.node}; Apache Kafka ${versions.kafka} on Java ${versions.java}, heap ${kafkaHeap} for each broker.`,
    `- Three combined broker and controller nodes share one machine with the load generator. Replication factor ${replicas}, min.insync.replicas=${minInsync}, acks=all; bench/README.md lists the other settings.`,
    ...fileSystemText(results),
    '- Before each case, free memory is touched and released, because the first write to memory that a virtual machine has returned to its host costs',
    '  several times more. Cases that time a trivial request instead wait until the machine has finished returning memory.',
    `- ${roundsText(results)}, with the systems alternating. Each round starts and warms up a new cluster. Results are medians, with the range in parentheses.`,
    `- Cases marked "Java" use Kafka's own tools (\`${jvm.slice(1, 3).join(' ')}\`). The producer first sends 10 % more records as a warm-up, and reads its records from a file`,
    '  (`--payload-file`), because generating them limits it to 60 MB/s. The other cases use a generator of prebuilt batches, by default with six partitions,',
    '  one connection per broker and five requests in flight. At a fixed rate, its latencies count from the time at which a request was due.',
    '- The transaction cases use Java producers with default settings instead of a tool. Each transaction writes to all three brokers.',
    "- The share cases use Java's KafkaShareConsumer with implicit acknowledgement. The failover result of a round is the median of 3 to 7 kills.",
    ...calibrationText(floor),
    "- 1 MB is one million bytes of record values, or of batches for the generator's fetches.",
    '',
  ]
}

/** @param {Results} results @returns {{ page: string, svg: string }} */
export function report(results) {
  const rows = rowsOf(results)
  const lines = rows.flatMap((row) => {
    const better = betterBy(row)
    return better === null ? [] : [{ title: row.case.title, better, goal: goalFactor(row.case) }]
  })
  const page = [
    '# Odradek compared with Apache Kafka',
    '',
    'Generated by `npm run bench`. Do not edit.',
    '',
    ...warnings(results).flatMap((text) => [`> ${text}`, '']),
    `![The factor by which Odradek is better than Apache Kafka in each case](${chartName})`,
    '',
    '| Case | Unit | Odradek | Kafka | Odradek ÷ Kafka | Goal | Met |',
    '|---|---|---|---|---|---|---|',
    ...rows.map(line),
    '',
    ...losses(rows).flatMap((text) => [text, '']),
    ...electionsText(results),
    ...baselineSection(rows),
    ...conditions(results),
    ...detailsSection(results, rows),
  ]
  return {
    page: `${page.join('\n').trimEnd()}\n`,
    svg: chart(lines, 'Factor by which Odradek is better than Apache Kafka (the mark is the goal)'),
  }
}
