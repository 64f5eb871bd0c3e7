// Runs stock clients through one switch of sites, and prints the result of each role. Keeps the logs of the clients and nodes.
//
//   node test/system/mirroring/switches/run.mjs redirect|failover [PATTERN] [--wait SECONDS] [--outage SECONDS]
//
// PATTERN selects among the "CLIENT.ROLE" names of ./clients.mjs, for example 'java|transactional'. A role counts as stalled after --wait.
// --outage delays the failover after the kill.
// The pause is a role's longest time without a new record, and includes the interval between its records.
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { clients } from './clients.mjs'
import { runSwitch, switches } from './scenarios.mjs'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { wait: { type: 'string', default: '25' }, outage: { type: 'string', default: '0' } },
})
const [name, pattern = ''] = positionals
const selection = Object.entries(clients)
  .flatMap(([client, { roles }]) => roles.map((role) => ({ client, role })))
  .filter(({ client, role }) => new RegExp(pattern).test(`${client}.${role}`))
if (!(name in switches) || selection.length === 0) throw new Error('usage: run.mjs redirect|failover [PATTERN] [OPTIONS]')

const logDir = mkdtempSync(join(tmpdir(), `odradek-${name}-logs-`))
console.log(`Logs: ${logDir}`)
const results = await runSwitch(name, selection, {
  logDir,
  waitMs: Number(values.wait) * 1000,
  outageMs: Number(values.outage) * 1000,
  log: console.log,
})
for (const { id, faults, summary, lastError } of results)
  console.log(`${id.padEnd(30)}${summary}${faults.length === 0 ? '' : `  FAILED: ${faults.join(', ')}. ${lastError.slice(0, 400)}`}`)
process.exitCode = results.some((it) => it.faults.length > 0) ? 1 : 0
