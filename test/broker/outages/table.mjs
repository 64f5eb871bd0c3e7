// Stores the latest result of each fault, implementation and client, and formats the results as the tables of docs/performance.md.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { clientsOf, libraries } from './clients.mjs'
import { faults } from './faults.mjs'
import { resultsDir } from './measure.mjs'

export const implementations = { odradek: 'Odradek', kafka: 'Kafka' }
export const profiles = /** @type {const} */ (['default', 'tuned'])

const fileOf = (kind, fault) => join(resultsDir, `${kind}-${fault}.json`)
const seconds = ({ ms, isOngoing }) => (isOngoing ? `${Math.floor(ms / 1000)}+` : (ms / 1000).toFixed(ms < 9950 ? 1 : 0))

const readResult = (kind, fault) => (existsSync(fileOf(kind, fault)) ? JSON.parse(readFileSync(fileOf(kind, fault), 'utf8')) : {})

/** Keeps the figures of the clients that this run left out. */
export function saveResult(kind, fault, result) {
  const earlier = readResult(kind, fault)
  const merged = (figure) =>
    result[figure]?.concat((earlier[figure] ?? []).filter(({ name }) => !result[figure].some((it) => it.name === name)))
  writeFileSync(fileOf(kind, fault), JSON.stringify({ ...result, stalls: merged('stalls'), latencies: merged('latencies') }))
}

/** The stalls in seconds, and the latencies in milliseconds. */
export function formatTables() {
  const milliseconds = (ms) => ms?.toLocaleString('en-US') ?? 'none'
  return [
    formatTable('stalls', ({ write, read }) => `${seconds(write)} / ${seconds(read)}`),
    formatTable('latencies', ({ medianMs, p99Ms }) => `${milliseconds(medianMs)} / ${milliseconds(p99Ms)}`),
  ].join('\n')
}

/** @param {'stalls' | 'latencies'} figure @param {(client: any) => string} formatCell */
function formatTable(figure, formatCell) {
  const columns = profiles.flatMap((profile) =>
    Object.entries(libraries).flatMap(([library, { title = library }]) =>
      clientsOf(library, [profile]).map(({ name }) => ({ name, heading: `${title}, ${profile}` })),
    ),
  )
  const header = ['Fault', 'Cluster', ...columns.map(({ heading }) => heading)]
  const rows = [header, header.map(() => '---')]
  for (const fault of Object.keys(faults)) {
    for (const [kind, title] of Object.entries(implementations)) {
      const clients = readResult(kind, fault)[figure]
      if (clients === undefined) continue
      const ordered = columns.map((column) => clients.find(({ name }) => name === column.name))
      rows.push([`\`${fault}\``, title, ...ordered.map((it) => (it === undefined ? 'not run' : formatCell(it)))])
    }
  }
  return rows.map((cells) => `| ${cells.join(' | ')} |\n`).join('')
}
