// Stores the latest result of each implementation, fault and client, and formats the results as the table of docs/reference/compatibility.md.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../rig/peers.mjs'
import { implementations } from '../outages/table.mjs'
import { clients, producerRoles } from './application.mjs'
import { faults } from './measure.mjs'

const parts = { producers: producerRoles, consumer: ['consumer'], transactions: ['transactions'] }

export const directoryOf = (kind, fault) => join(root, '.build', 'clients', `${kind}-${fault}`)
const fileOf = (kind, fault, client) => join(directoryOf(kind, fault), `${client}.json`)

export const saveResult = (kind, fault, client, outcomes) => writeFileSync(fileOf(kind, fault, client), JSON.stringify(outcomes))

/** @param {import('./measure.mjs').Outcome[]} outcomes */
function problemsOf(outcomes) {
  const sum = (count) => outcomes.reduce((total, it) => total + count(it), 0)
  const [lost, duplicated, errors] = [sum((it) => it.lost.length), sum((it) => it.duplicated), sum((it) => it.errors)]
  const reordered = sum((it) => it.reordered)
  const states = new Set(outcomes.filter(({ state }) => state !== 'running').map(({ state }) => `**${state}**`))
  return [
    lost > 0 && `**${lost} lost**`,
    reordered > 0 && `**${reordered} reordered**`,
    duplicated > 0 && `${duplicated} duplicated`,
    errors > 0 && `${errors} rejected`,
    ...states,
  ].filter(Boolean)
}

/** @param {Record<string, import('./measure.mjs').Outcome>} outcomes by role */
export function summarize(outcomes) {
  const notes = Object.entries(parts).flatMap(([part, roles]) => {
    const problems = problemsOf(roles.flatMap((role) => outcomes[role] ?? []))
    return problems.length > 0 ? [`${part}: ${problems.join(', ')}`] : []
  })
  return notes.join('; ') || 'ok'
}

/** A client's faults with the same results share a row. */
export function formatTable() {
  const lines = [`| Client | Fault | ${Object.values(implementations).join(' | ')} |`, '|---|---|---|---|']
  for (const [client, { title }] of Object.entries(clients)) {
    const rows = new Map()
    for (const fault of Object.keys(faults)) {
      const files = Object.keys(implementations).map((kind) => fileOf(kind, fault, client))
      if (!files.some((file) => existsSync(file))) continue
      const cells = files.map((file) => (existsSync(file) ? summarize(JSON.parse(readFileSync(file, 'utf8'))) : 'not run')).join(' | ')
      rows.set(cells, [...(rows.get(cells) ?? []), fault])
    }
    lines.push(...[...rows].map(([cells, names], at) => `| ${at === 0 ? title : ''} | ${names.join(', ')} | ${cells} |`))
  }
  return `${lines.join('\n')}\n`
}
