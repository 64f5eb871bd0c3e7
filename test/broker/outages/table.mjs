// Stores the latest result of each fault and implementation, and formats the results as the tables of docs/reference/measurements.md.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { libraries } from './clients.mjs'
import { faults } from './faults.mjs'
import { resultsDir } from './measure.mjs'

export const implementations = { odradek: 'Odradek', kafka: 'Kafka' }
export const profiles = /** @type {const} */ (['default', 'tuned'])

const fileOf = (kind, fault) => join(resultsDir, `${kind}-${fault}.json`)
const seconds = ({ ms, isOngoing }) => (isOngoing ? `${Math.floor(ms / 1000)}+` : (ms / 1000).toFixed(ms < 9950 ? 1 : 0))

export const saveResult = (kind, fault, result) => writeFileSync(fileOf(kind, fault), JSON.stringify(result))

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
  const columns = profiles.flatMap((profile) => Object.keys(libraries).map((library) => `${library}-${profile}`))
  const header = ['Fault', 'Cluster', ...columns.map((name) => name.replace('-', ', '))]
  const rows = [header, header.map(() => '---')]
  for (const fault of Object.keys(faults)) {
    for (const [kind, title] of Object.entries(implementations)) {
      if (!existsSync(fileOf(kind, fault))) continue
      const clients = JSON.parse(readFileSync(fileOf(kind, fault), 'utf8'))[figure]
      if (clients === undefined) continue
      const ordered = columns.map((column) => clients.find(({ name }) => name === column))
      rows.push([`\`${fault}\``, title, ...ordered.map(formatCell)])
    }
  }
  return rows.map((cells) => `| ${cells.join(' | ')} |\n`).join('')
}
