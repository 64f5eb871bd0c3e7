import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { selectCases } from '../../bench/cases.mjs'
import { chart } from '../../bench/chart.mjs'
import { figureText, report } from '../../bench/report.mjs'
import { readResults } from '../../bench/results.mjs'
import { expected, planSessions, pageFileOf } from '../../bench/run.mjs'

const recorded = readResults(fileURLToPath(new URL('samples/results.json', import.meta.url)))

/** The cells of a case's table row. @param {string} page @param {string} title */
const cells = (page, title) =>
  page
    .split('\n')
    .find((line) => line.startsWith(`| ${title} |`))
    ?.split(' | ')
    .map((cell) => cell.replaceAll('|', '').trim())

test('a row shows the medians with their range, the ratio and whether the goal is met', () => {
  const { page } = report(recorded)
  assert.deepEqual(cells(page, 'produce 16 KB batches of 1 KiB records'), [
    'produce 16 KB batches of 1 KiB records',
    'MB/s',
    '90 (80–100)',
    '15 (10–20)',
    '6.0 ×',
    '≥ 5 × Kafka',
    'yes',
  ])
  assert.deepEqual(cells(page, 'produce 1 KiB records, Java defaults')?.slice(4), ['0.80 ×', '≥ 2 × Kafka', '**no**'])
})

test('lower is better for an at-most goal', () => {
  const { page } = report(recorded)
  assert.equal(cells(page, 'p99 produce latency at 5,000 records/s, Java')?.at(-1), 'yes')
})

test('the page lists the cases where Kafka is ahead, and the missed goals', () => {
  const { page } = report(recorded)
  assert.match(page, /Kafka is ahead in: produce 1 KiB records, Java defaults\./)
  assert.match(page, /Missed goals: produce 1 KiB records, Java defaults; idle CPU with 1,000 partitions\./)
})

test('the page lists elections under load, and claims nothing if epochs were not checked', () => {
  const pageWith = (/** @type {number} */ elections) =>
    report({ ...recorded, measured: [{ ...recorded.measured[0], name: 'raw-16k', system: 'odradek', round: 2, elections }] }).page
  assert.match(pageWith(1), /lost leadership in: raw-16k, odradek, round 2\./)
  assert.match(pageWith(0), /lost leadership in: none of 1 /)
  assert.doesNotMatch(report(recorded).page, /lost leadership/)
})

test('warnings about a quick run, failures and background CPU come first', () => {
  const { page } = report(recorded)
  const head = page.slice(0, page.indexOf('| Case'))
  assert.match(head, /quick run/)
  assert.match(head, /Failed: raw-900k, kafka, round 1: the load generator failed/)
  assert.match(head, /During 1 of \d+ measurements, other processes/)
})

test('a case without a Kafka result has no ratio and no bar in the chart', () => {
  const { page, svg } = report(recorded)
  assert.equal(cells(page, 'produce 900 KB batches of 1 KiB records')?.[4], '–')
  assert.ok(!svg.includes('900 KB'))
  assert.ok(svg.includes('produce 16 KB batches of 1 KiB records'))
})

test('the chart draws ratios of 0.5 and 2 with equal length, and escapes titles', () => {
  const svg = chart(
    [
      { title: 'a < b', better: 2, goal: 1.5 },
      { title: 'c', better: 0.5, goal: null },
    ],
    'all & nothing',
  )
  const lengths = [...svg.matchAll(/<rect [^>]* width="([\d.]+)"/g)].map(([, length]) => Number(length))
  assert.ok(Math.abs((lengths[0] ?? 0) - (lengths[1] ?? 1)) < 0.2, lengths.join())
  assert.ok(svg.includes('a &lt; b') && svg.includes('all &amp; nothing'))
  assert.equal([...svg.matchAll(/class="goal"/g)].length, 1)
  assert.ok(svg.includes('prefers-color-scheme: dark'))
})

test("the page shows the machine's minimum CPU cost if it was measured", () => {
  const floor = { newPage: 1.234, knownPage: 0.2, message: 0.75 }
  assert.match(report({ ...recorded, floor }).page, /Minimum CPU cost on this machine: 1\.23 ms to write 1 MB to a file \(0\.2 ms/)
  assert.ok(!report(recorded).page.includes('Minimum CPU cost'))
})

test('a missed goal is shown with the result needed and whether the no-op baseline meets it', () => {
  const bare = (/** @type {string} */ name, /** @type {number} */ value) => ({ ...recorded.measured[0], name, system: 'bare', value })
  const measured = [...recorded.measured, bare('java-1k', 1), bare('idle', 2), bare('raw-16k', 500)]
  const [, limits = ''] = report({ ...recorded, measured }).page.split(/## Missed goals and the no-op baseline|## How it was measured/)
  const kafka = Number.parseFloat(cells(report(recorded).page, 'produce 1 KiB records, Java defaults')?.[3] ?? '')
  assert.deepEqual(cells(limits, 'produce 1 KiB records, Java defaults')?.slice(3), [figureText(2 * kafka), '1', '**no**'])
  assert.deepEqual(cells(limits, 'idle CPU with 1,000 partitions')?.slice(3), ['3', '2', 'yes'])
  assert.equal(cells(limits, 'produce 16 KB batches of 1 KiB records'), undefined)
  assert.doesNotMatch(report(recorded).page, /Missed goals and the no-op baseline/)
})

test('the page names the file system, and the cases that used another one', () => {
  const measured = recorded.measured.map((it) => ({ ...it, fileSystem: it.name === 'java-1k' ? 'ext4' : 'tmpfs' }))
  assert.match(
    report({ ...recorded, measured }).page,
    /^- The brokers' data was on tmpfs, so .*; on ext4 for: produce 1 KiB records, Java defaults\.$/m,
  )
  assert.ok(!report(recorded).page.includes("The brokers' data"))
})

test('the page names the cases that were measured with another build', () => {
  const measured = recorded.measured.map((it) => ({ ...it, build: it.name === 'java-1k' ? '1.1' : '1' }))
  assert.match(report({ ...recorded, measured }).page, /^- Odradek 1, 1\.1 \(for produce 1 KiB records, Java defaults\) on Node/m)
})

test('the page notes when some cases had fewer rounds', () => {
  const measured = recorded.measured.filter(({ name }) => name === 'raw-16k')
  const rounds = Math.max(...measured.map(({ round }) => round))
  assert.match(report({ ...recorded, measured, rounds }).page, /^- \d rounds, /m)
  assert.match(report({ ...recorded, measured, rounds: rounds + 1 }).page, /^- Up to \d rounds /m)
})

test('figures have at least three significant digits', () => {
  assert.deepEqual([3_123_456.7, 123.4, 12.345, 0.012345, 0].map(figureText), ['3,123,457', '123', '12.3', '0.0123', '0'])
})

test('the order of the systems alternates between rounds', () => {
  const sessions = planSessions([], ['odradek', 'kafka'], 3)
  assert.equal(sessions.map(({ system }) => system[0]).join(''), 'okkook')
  assert.deepEqual(
    sessions.map(({ round }) => round),
    [1, 1, 2, 2, 3, 3],
  )
})

test('the no-op baseline gets one session per case and skips unsupported cases', () => {
  const sessions = planSessions(selectCases(['raw-16k', 'raw-fetch', 'idle'], false), ['bare'], 1)
  assert.deepEqual(
    sessions.map(({ cases }) => cases.map(({ name }) => name)),
    [['raw-16k'], ['idle']],
  )
})

test('reports go to .build/bench, and a quick run does not overwrite a full report', () => {
  assert.match(pageFileOf({ quick: false }), /\.build.bench.benchmarks\.md$/)
  assert.match(pageFileOf({ quick: true }), /\.build.bench.quick\.md$/)
})

test('a quick run is estimated at about two minutes, and includes any case selected by name', () => {
  const sessions = planSessions(selectCases([], true), ['odradek', 'kafka'], 1)
  assert.ok(expected(sessions, true) <= 150, `${expected(sessions, true)} s`)
  assert.deepEqual(
    selectCases(['start'], true).map(({ name }) => name),
    ['start-up'],
  )
  assert.throws(() => selectCases(['nothing'], true), /no case name starts with nothing/)
})
