// @tier integration
// @always lost records
// @alone limits an outage
// @seconds 55
// The short form of `npm run clients`: the clients that must survive, with one fault that moves coordinators and one that does not.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { measureClients, missingPrerequisite } from './measure.mjs'
import { directoryOf } from './table.mjs'

const names = ['odradek', 'confluent-js', 'kafkajs-safe', 'java', 'franz-go']

test(
  'reassign, then kill: applications keep running, lose nothing and copy exactly once',
  { skip: missingPrerequisite(names) },
  async () => {
    const logDir = directoryOf('test', 'kill')
    const results = await measureClients({ fault: 'kill', reassignsFirst: true, names, watchMs: 120_000, logDir })
    for (const name of names) {
      for (const [role, { records, lost, duplicated, reordered, errors, state }] of Object.entries(results[name])) {
        const subject = `${name} ${role} (logs: ${logDir})`
        assert.ok(records > 0, subject)
        assert.deepEqual({ subject, lost, state }, { subject, lost: [], state: 'running' })
        if (role === 'transactions') assert.equal(duplicated, 0, subject)
        if (name !== 'odradek') continue
        assert.deepEqual({ subject, reordered, errors }, { subject, reordered: 0, errors: 0 })
        if (role !== 'consumer') assert.equal(duplicated, 0, subject)
      }
    }
  },
)
