// Renders the table and the chart from a results file.
import { cases } from './cases.mjs'
import { chart, isLost, verdictText } from './chart.mjs'
import { backgroundCpuMax, median, summaryOf } from './results.mjs'
import { kafkaHeap, minInsync, replicas } from './subject.mjs'
import { timesBetter } from './warm-up.mjs'

/** @typedef {import('./results.mjs').Results} Results */
/** @typedef {import('./results.mjs').Summary} Summary */
/** @typedef {import('./subject.mjs').System} System */

export const chartName = 'benchmarks.svg'
const idleCoresMax = 0.3

/** Formats a number with three significant digits and thousands separators. @param {number} value */
export const figureText = (value) => Number(value.toPrecision(3)).toLocaleString('en-US', { maximumSignificantDigits: 3 })

/** @param {readonly string[]} head @param {readonly (readonly string[])[]} rows */
export const table = (head, rows) => [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`)

/** @param {Results} results @param {System} system */
const nameOf = ({ versions }, system) =>
  ({ odradek: 'Odradek', kafka: `Kafka ${versions.kafka}`, bare: 'No-op baseline' })[system] ?? system

/** Odradek, then the system that it is compared with, then the others. @param {Results} results */
function systemsOf({ measured }) {
  const rank = (/** @type {System} */ system) => ({ odradek: 0, kafka: 1, bare: 3 })[system] ?? 2
  return [...new Set(['odradek', ...measured.map(({ system }) => system)])].sort((a, b) => rank(a) - rank(b))
}

/**
 * The factor by which Odradek's median is better, and its range between the extreme rounds.
 * @param {string} unit @param {(Summary | null)[]} summaries @param {number[][]} warmUps the values of each system's warm-up windows
 */
function compare(unit, [ours, theirs], warmUps) {
  if (!ours?.median || !theirs?.median) return { better: null, range: undefined }
  const ends = [timesBetter(unit, ours.min, theirs.max), timesBetter(unit, ours.max, theirs.min)]
  const range = ours.rounds > 1 || theirs.rounds > 1 ? { min: Math.min(...ends), max: Math.max(...ends) } : undefined
  // A shared machine can be slow during all rounds of one system, so the warm-up windows count too
  const reaches = (/** @type {number[]} */ values, /** @type {Summary} */ { min, max }) =>
    values.some((value) => timesBetter(unit, value, min) >= 1 || timesBetter(unit, value, max) >= 1)
  const isUnclear = reaches([ours.min, ours.max, ...warmUps[0]], theirs) && reaches([theirs.min, theirs.max, ...warmUps[1]], ours)
  return { better: timesBetter(unit, ours.median, theirs.median), range, isUnclear }
}

/** @param {Results} results @param {string} name @param {System} system */
const warmUpValues = ({ measured }, name, system) =>
  measured.find((it) => it.name === name && it.system === system)?.warmUp?.windows.map(({ value }) => value) ?? []

/** One row for each figure, which compares Odradek with the second system. @param {Results} results */
function rowsOf(results) {
  const systems = systemsOf(results)
  const rows = cases.flatMap(({ name, title, unit, figures, kafkaVariant }) =>
    [{ title, unit, path: undefined }, ...figures].map((figure) => {
      const caseNames = systems.map((system) => (system === 'kafka' ? name : (kafkaVariant?.of ?? name)))
      const summaries = systems.map((system, at) => summaryOf(results, caseNames[at], system, figure.path))
      const warmUps = systems.map((system) => (figure.path === undefined ? warmUpValues(results, name, system) : []))
      return { ...figure, name, caseNames, summaries, ...compare(figure.unit, summaries, warmUps) }
    }),
  )
  const isShown = ({ name, path, summaries }) =>
    path === undefined ? results.measured.some((it) => it.name === name) : summaries.some(Boolean)
  const isCpu = ({ title }) => Number(title.includes('CPU'))
  return rows.filter(isShown).sort((a, b) => isCpu(a) - isCpu(b))
}

/** @param {Results} results @param {ReturnType<typeof rowsOf>[number]} row */
function cellsOf(results, row) {
  const { caseNames, title, unit, summaries } = row
  const figures = systemsOf(results).map((system, at) => {
    const summary = summaries[at]
    const own = results.measured.filter((it) => it.name === caseNames[at] && it.system === system)
    if (!summary) return own.some(({ value }) => value === null) ? 'failed' : '–'
    const kills = own.flatMap(({ details }) => details.kills ?? []).length
    const notes = [
      ...(summary.rounds > 1 ? [`${figureText(summary.min)}–${figureText(summary.max)}`] : []),
      ...(kills > 0 ? [kills === 1 ? '1 kill' : `${kills} kills`] : []),
      ...(own.some(({ warmUp }) => warmUp?.isCapped) ? ['warm-up capped'] : []),
    ]
    return `${figureText(summary.median)} ${unit}${notes.length === 0 ? '' : ` (${notes.join(', ')})`}`
  })
  if (row.better === null) return [title, ...figures, '–']
  return [title, ...figures, isLost(row) ? `**${verdictText(row)}**` : verdictText(row)]
}

/** Lists every warm-up window, so that a reader can check that the results had stopped improving. @param {Results} results */
function warmUpSection(results) {
  const rows = cases.flatMap(({ name, title, unit }) =>
    systemsOf(results).flatMap((system) => {
      const own = results.measured.filter((it) => it.name === name && it.system === system && it.warmUp !== undefined)
      if (own.length === 0) return []
      const { seconds, windows } = own[0].warmUp
      const series = (/** @type {{ value: number }[]} */ all) => `${all.map(({ value }) => figureText(value)).join('; ')} ${unit}`
      return [[title, nameOf(results, system), `${Math.round(seconds)} s`, series(windows), series(own)]]
    }),
  )
  return rows.length === 0 ? [] : ['', '## Warm-up', '', ...table(['Case', 'System', 'Warm-up', 'Warm-up windows', 'Rounds'], rows)]
}

/** @param {Results} results */
function warnings({ measured, quick }) {
  const listOf = (/** @type {string} */ text, /** @type {(it: import('./results.mjs').Measured) => boolean} */ applies) => {
    const names = new Set(measured.filter(applies).map(({ name, system }) => `${name} (${system})`))
    return names.size === 0 ? [] : [`${text}: ${[...names].join(', ')}.`]
  }
  const failed = measured.filter(({ value }) => value === null)
  return [
    ...(quick ? ['This was a quick run, with short cases and little warm-up, which penalizes Kafka most. Do not quote its figures.'] : []),
    ...failed.map(({ name, system, round, why }) => `Failed: ${name}, ${system}, round ${round}: ${(why ?? '').split('\n')[0]}`),
    ...listOf(
      `Other processes used more than ${backgroundCpuMax * 100} % of a core during`,
      ({ strangers }) => strangers > backgroundCpuMax,
    ),
    ...listOf(`The idle cluster used more than ${idleCoresMax * 100} % of a core during`, ({ idleCores = 0 }) => idleCores > idleCoresMax),
    ...listOf('A controller was elected or a broker lost leadership during', ({ elections = 0 }) => elections > 0),
    ...listOf('The time limit ended the warm-up, so the system may be faster than shown, in', ({ warmUp }) => warmUp?.isCapped === true),
    ...(measured.some(({ fileSystem }) => fileSystem === 'tmpfs') ? ['Data on tmpfs excludes the cost of a disk.'] : []),
  ]
}

/** @param {Results} results */
function conditions(results) {
  const { machine, versions, began, loadBefore, measured, rounds } = results
  const distinct = (/** @type {(string | undefined)[]} */ values) => [...new Set(values.filter(Boolean))].join(' and ')
  const builds = distinct(measured.map(({ build = versions.odradek }) => build))
  const idle = systemsOf(results).flatMap((system) => {
    const cores = measured.flatMap((it) => (it.system === system && it.idleCores ? [it.idleCores] : []))
    return cores.length === 0 ? [] : [`${Math.round(100 * median(cores))} % of a core while ${nameOf(results, system)} was measured`]
  })
  const secondsOf = (/** @type {typeof measured} */ some, /** @type {'windowSeconds' | 'sharedWarmUpSeconds'} */ key) =>
    distinct(some.map((it) => (it[key] >= 0.1 ? `${figureText(it[key])} s` : undefined)))
  const windows = secondsOf(measured, 'windowSeconds')
  const warmUps = systemsOf(results).flatMap((system) => {
    const seconds = secondsOf(
      measured.filter((it) => it.system === system),
      'sharedWarmUpSeconds',
    )
    return seconds === '' ? [] : [`${nameOf(results, system)} warmed up for ${seconds}`]
  })
  return [
    `- ${machine.processors} × ${machine.processor}, ${machine.memoryGiB} GiB, ${machine.system}, data on ${distinct(measured.map((it) => it.fileSystem)) || 'an unknown file system'}; load average ${loadBefore} at the start (${began.slice(0, 10)}).`,
    `- Odradek ${builds} on Node ${versions.node}; Apache Kafka ${versions.kafka} on Java ${versions.java}, with a heap of ${kafkaHeap} for each broker.`,
    `- Three nodes share the machine with their clients. Replication factor ${replicas}, \`min.insync.replicas=${minInsync}\`, \`acks=all\`. ${rounds === 1 ? 'One round.' : `Medians and ranges of up to ${rounds} rounds, or of their kills.`}`,
    ...(windows === '' ? [] : [`- Throughput and latency are measured in windows of ${windows}.`]),
    ...(warmUps.length === 0 ? [] : [`- Before the warm-ups of the cases, ${warmUps.join(', and ')}.`]),
    ...(idle.length === 0 ? [] : [`- The idle cluster used a median of ${idle.join(', and ')}.`]),
  ]
}

/** @param {Results} results @returns {{ page: string, svg: string }} */
export function report(results) {
  const rows = rowsOf(results)
  const names = systemsOf(results).map((system) => nameOf(results, system))
  const title = `Odradek compared with ${names[1] ?? 'no other system'}`
  const lines = rows.filter(({ better }) => better !== null)
  const lost = lines.filter(isLost).map((line) => line.title)
  const page = [
    `# ${title}`,
    '',
    ...warnings(results).flatMap((text) => [`> ${text}`, '']),
    `![${title}](${chartName})`,
    '',
    ...table(
      ['Case', ...names, 'Odradek is'],
      rows.map((row) => cellsOf(results, row)),
    ),
    '',
    ...(lost.length === 0 ? [] : [`${names[1]} is ahead in: ${lost.join('; ')}.`, '']),
    ...conditions(results),
    ...warmUpSection(results),
  ]
  // The manual publishes this chart, and takes its outages from `npm run outages`.
  const outages = cases.filter(({ tool }) => tool.endsWith('-failover')).map((it) => it.title)
  const bars = lines.filter((line) => !outages.includes(line.title))
  return { page: `${page.join('\n')}\n`, svg: chart(bars, `${title} (logarithmic scale; bars show medians, lines show ranges)`) }
}
