// @tier integration, full
// @alone runs six nodes and nine client processes
// @seconds 110
// Runs every client that follows a switch according to the table in docs/operations/mirroring.md. ./run.mjs also runs the others.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { root, without } from '../../../rig/peers.mjs'
import { temporaryDirectory } from '../../../rig/processes.mjs'
import { clients } from './clients.mjs'
import { runSwitch, switches } from './scenarios.mjs'

const rolesByHeading = {
  'Plain producer': ['plain'],
  'Idempotent producer': ['idempotent'],
  Transactions: ['transactional'],
  'Classic group': ['classic'],
  'KIP-848 group': ['kip848'],
  'Share group': ['share'],
  '`assign()`': ['assign'],
  'Kafka Streams': ['streams', 'streams-eos'],
}
const switchesByCell = { both: ['redirect', 'failover'], redirect: ['redirect'], failover: ['failover'], neither: [] }

function readTable() {
  const [table] = /^\| Client \|.*(\n\|.*)+/m.exec(readFileSync(join(root, 'docs', 'operations', 'mirroring.md'), 'utf8'))
  const [[, ...headings], , ...rows] = table.split('\n').map((line) => line.slice(2, -2).split(' | '))
  return rows.flatMap(([title, ...cells]) => {
    const client = Object.keys(clients).find((it) => clients[it].title === title)
    return cells.flatMap((cell, at) =>
      cell === '–' ? [] : rolesByHeading[headings[at]].map((role) => ({ client, role, follows: switchesByCell[cell] })),
    )
  })
}

const waitMs = 120_000
const table = readTable()
const skip = without(...Object.values(clients).flatMap((it) => it.needs))

test('the table has every role of every client', () => {
  const expected = Object.entries(clients).flatMap(([client, { roles }]) => roles.map((role) => `${client}.${role}`))
  assert.deepEqual(
    table.map(({ client, role }) => `${client}.${role}`),
    expected,
  )
})

for (const name of Object.keys(switches)) {
  test(`running clients follow a ${name}`, { skip }, async (t) => {
    const selection = table.filter((it) => it.follows.includes(name))
    const results = await runSwitch(name, selection, { logDir: temporaryDirectory(name), waitMs, log: (it) => t.diagnostic(it) })
    for (const { id, summary } of results) t.diagnostic(`${id}: ${summary}`)
    assert.deepEqual(
      results.filter((it) => it.faults.length > 0),
      [],
    )
  })
}
