// @tier integration, full
// @always upgrades
// @needs npm-registry
// @seconds 130
// Follows docs/operations/upgrade.md over ssh, while an application writes and reads. Releases before 0.8.0 upgrade with a stop.
// The full tier adds the rollback, and failed and killed runs, which CI simulates.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { releasedArchive, releases, withoutHistory } from '../../rig/released.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { needsMachines, startMachines } from './machines.mjs'
import { followUpgradePage, followUpgradeWithStop } from './production-page.mjs'
import { currentArchive, Site } from './production-site.mjs'

for (const version of runsAllVariants ? ['0.8.0', '0.7.0', '0.6.0', '0.5.0'] : ['0.8.0', '0.7.0']) {
  const skip = needsMachines() ?? withoutHistory(releases[version])
  test(`deploy upgrades a cluster that ${version} set up`, { skip, timeout: 1_200_000 }, async (t) => {
    const site = new Site(t, await startMachines(3))
    await site.shrinkOffsetsTopic()
    const follow = version === '0.8.0' ? followUpgradePage : followUpgradeWithStop
    await follow(site, releasedArchive(version), currentArchive(), version)
    for (const config of await site.onEach('cat /etc/odradek/server.properties'))
      assert.deepEqual(
        config.match(/^[^#\n]*flush.*/gm),
        ['0.5.0', '0.6.0'].includes(version) ? null : ['log.flush.interval.messages=1'],
        'the durability has changed',
      )
    await site.assertStoredOnce()
  })
}
