// @tier integration
// @always upgrades
// @seconds 1
// A new key or feature level fails these tests until `releasedSupport` says that the released builds lack it.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { ownSupport, releasedSupport, supportPath } from '../../../dist/admin/release-support.js'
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
