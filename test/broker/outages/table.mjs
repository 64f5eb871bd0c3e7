// Stores the latest result of each fault and implementation, and formats the results as the table of docs/failover.md.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { libraries } from './clients.mjs'
import { faults, resultsDir } from './measure.mjs'

export const implementations = { odradek: 'Odradek', kafka: 'Kafka' }
export const profiles = /** @type {const} */ (['default', 'tuned'])

const fileOf = (kind, fault) => join(resultsDir, `${kind}-${fault}.json`)
const seconds = ({ ms, isOngoing }) => (isOngoing ? `${Math.floor(ms / 1000)}+` : (ms / 1000).toFixed(ms < 9950 ? 1 : 0))

export const saveResult = (kind, fault, result) => writeFileSync(fileOf(kind, fault), JSON.stringify(result))

export function formatTable() {
  const columns = profiles.flatMap((profile) => Object.keys(libraries).map((library) => `${library}-${profile}`))
  const header = ['Fault', 'Cluster', ...columns.map((name) => name.replace('-', ', '))]
  const rows = [header, header.map(() => '---')]
  for (const fault of Object.keys(faults)) {
    for (const [kind, title] of Object.entries(implementations)) {
      if (!existsSync(fileOf(kind, fault))) continue
      const { stalls } = JSON.parse(readFileSync(fileOf(kind, fault), 'utf8'))
      const ordered = columns.map((column) => stalls.find(({ name }) => name === column))
      rows.push([`\`${fault}\``, title, ...ordered.map(({ write, read }) => `${seconds(write)} / ${seconds(read)}`)])
    }
  }
  return rows.map((cells) => `| ${cells.join(' | ')} |\n`).join('')
}
