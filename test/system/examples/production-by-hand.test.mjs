// @tier integration, full
// @needs npm-registry
// @seconds 60
// Follows docs/operations/install-by-hand.md, while an application writes and reads. The integration tier ends after the first new host.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runsAllVariants } from '../../rig/variants.mjs'
import { needsMachines, startMachines } from './machines.mjs'
import { assertRelease, packVariant, startsOf } from './production-checks.mjs'
import { currentArchive, pages, Site } from './production-site.mjs'

const { deploy, byHand } = pages

async function switchRelease(site, directory) {
  await site.follow(byHand, 'Drain the node')
  await site.follow(byHand, 'Switch the release', { on: 'h2' })
  await site.follow(byHand, 'Wait for the node')
  await assertRelease(site, directory, ['h2'])
}

test('an operator can install and upgrade without apply', { skip: needsMachines(), timeout: 1_200_000 }, async (t) => {
  const site = new Site(t, await startMachines(runsAllVariants ? 5 : 4))
  await site.upload(currentArchive())
  await site.follow(deploy, 'Get the release')
  await site.follow(byHand, 'Set up the cluster')
  await site.addApplication()
  await site.follow(byHand, 'Add a host')
  if (!runsAllVariants) return site.assertStoredOnce()
  await site.rig.destroy('h4')
  await site.follow(byHand, 'Replace a dead host')
  await site.follow(byHand, 'Renew certificates')

  await packVariant(site, 'odradek-*/', 'next', '// The next release.')
  await site.admin.run('scp next/*.tar.gz* h2:')
  await site.on('h2').run('mv ~operator/*.tar.gz* .; old=$(readlink /opt/odradek/current)')
  await site.follow(byHand, 'Unpack a new release', { on: 'h2' })
  await switchRelease(site, 'next/odradek-next')
  await site.on('h2').run('release=$old')
  await switchRelease(site, 'odradek-*/')

  site.assertFollowed(byHand)
  // A later apply accepts these hosts as they are.
  await site.admin.run('odradek deploy --yes')
  assert.deepEqual(await Promise.all(['h1', 'h2', 'h3', 'h5'].map((it) => startsOf(site, it))), [1, 3, 1, 1])
  await site.assertStoredOnce()
})
