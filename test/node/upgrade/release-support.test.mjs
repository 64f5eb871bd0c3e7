// @tier integration
// @always upgrades
// @seconds 2
// A new key or feature level fails these tests until `releasedSupport` says that the released builds lack it.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { ownSupport, releasedSupport, supportPath } from '../../../dist/admin/release-support.js'
import { load } from '../../rig/build.mjs'
import { loadReleased, releases, withoutHistory } from '../../rig/released.mjs'

test('the build states what it supports', () => {
  assert.deepEqual(JSON.parse(readFileSync(new URL(`../../../${supportPath}`, import.meta.url), 'utf8')), ownSupport)
})

for (const [version, stated] of Object.entries(releasedSupport))
  test(`the table has the keys and feature levels of ${version}`, { skip: withoutHistory(releases[version]) }, async () => {
    const load = (path) => loadReleased(releases[version], `${path}.js`)
    const { brokerConfigs, dynamicOnlyBrokerConfigs } = await load('config/broker-configs')
    const { topicConfigs, groupConfigs } = await load('config/topic-configs')
    const { supportedFeatures, queueControlFeature } = await load('metadata/supported-features')
    const keys = [brokerConfigs, dynamicOnlyBrokerConfigs, topicConfigs, groupConfigs].flatMap((it) => [...it.keys()])
    assert.deepEqual(new Set(stated.keys), new Set(keys))
    assert.deepEqual([stated.features, stated.queueControl], [supportedFeatures, queueControlFeature?.maxSupportedVersion ?? 0])
  })

// The chart's guard runs the target's image, and calls this function. Releases from 0.7.0 on therefore need no entry in the table.
test('0.7.0 itself finds a later key that the cluster uses', { skip: withoutHistory(releases['0.7.0']) }, async () => {
  const old = await loadReleased(releases['0.7.0'], 'admin/release-support.js')
  const { ClusterWorld } = await load('sim/cluster-world.js')
  const { alterConfigs } = await load('network/client/configs.js')
  const world = new ClusterWorld(1, 1, { 'odradek.durability.default': 'fsync' })
  await world.startAll()
  const admin = world.admin()
  const obstacles = () => world.run(old.releaseObstacles(admin, old.ownSupport))
  assert.deepEqual(await obstacles(), [])
  const name = 'odradek.transaction.abort.forgotten.enable'
  await world.run(alterConfigs(admin, [{ type: 'broker', name: '', changes: [{ name, operation: 'set', value: 'false' }] }]))
  await world.clock.advance(500)
  assert.match((await obstacles()).join(), new RegExp(`^The target release lacks ${name}`))
})
