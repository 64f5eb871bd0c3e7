// @tier integration
// @always upgrades
// @seconds 20
// The evidence on which `deploy` and the guard decide a change of release: what an archive states, and what running nodes report.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { ownSupport, supportPath } from '../../../dist/admin/release-support.js'
import { readReportedReleases } from '../../../dist/admin/releases.js'
import { plaintext } from '../../../dist/config/plaintext.js'
import { AdminClient } from '../../../dist/network/client/admin-client.js'
import { clientPorts } from '../../../dist/node/system/client-ports.js'
import { startCluster } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { loadReleased, releases, withoutHistory } from '../../rig/released.mjs'

const skip = withoutHistory(releases['0.1.0'])

test('the build states what it supports', () => {
  assert.deepEqual(JSON.parse(readFileSync(new URL(`../../../${supportPath}`, import.meta.url), 'utf8')), ownSupport)
})

test('the statement has every field of 0.8.0, and lacks only the keys that the changelog removes', { skip }, async () => {
  const old = (await loadReleased(releases['0.8.0'], 'admin/release-support.js')).ownSupport
  const lacking = (names, own) => names.filter((it) => !own.includes(it))
  assert.deepEqual(lacking(Object.keys(old), Object.keys(ownSupport)), [])
  assert.deepEqual(lacking(old.keys, ownSupport.keys), ['odradek.durability.default', 'odradek.kafkajs.producer.guard.enable'])
  assert.ok(ownSupport.queueControl >= old.queueControl)
})

/** Kafka lists an unknown key of its file. */
const properties = { 'odradek.log.scrub.interval.ms': 86_400_000 }

for (const [kind, expected, needs = skip] of [
  ['0.1.0', 'old'],
  ['0.4.0', 'old'],
  ['0.7.0', 'old'],
  ['0.8.0', 'supported'],
  ['odradek', 'supported', false],
  ['kafka', 'kafka', without('java')],
])
  test(`a broker of ${kind} counts as ${expected}`, { skip: needs }, async (t) => {
    const cluster = await startCluster({ kinds: [kind], security: 'plaintext', properties: kind === 'kafka' ? properties : {} })
    const bootstrap = [{ host: '127.0.0.1', port: cluster.node(1).port }]
    const client = new AdminClient(clientPorts(), { bootstrap, security: plaintext, timeoutMs: 30_000 })
    t.after(() => {
      client.close()
      return cluster.stop()
    })
    assert.deepEqual(await readReportedReleases(client), new Map([[1, expected]]))
  })
