// @tier integration, full
// @needs npm-registry
// @seconds 60
// The packed tarball on other platforms. The integration tier runs only musl, which needs no emulation.
// The emulations have gaps. Wine has no NTFS or junctions, and lets a program rename a directory with open files, which Windows refuses.
// qemu on x64 does not reproduce Arm's weaker memory ordering.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { arm64, musl, windows } from '../../rig/platforms.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { InstalledProject } from './installed-project.mjs'
import { tour } from './tour.mjs'

/** @param {import('node:test').TestContext} t @param {InstalledProject} project @param {string} target as in the names of native modules */
async function testLibraries(t, project, target) {
  const completes = async (...args) => assert.match(await project.run(args), /^done$/m)
  await t.test(`the client follows a failover, with the native modules for ${target}`, async () => {
    const loaded = await project.run(['failover.cjs'])
    assert.match(loaded, new RegExp(`lz4-napi\\.${target}\\.node`))
  })
  await t.test('a secure test cluster with a data directory has every codec', () =>
    completes('cluster.mjs', JSON.stringify({ secure: true, dataDir: 'test-cluster' })),
  )
  await t.test('startNode() starts and stops a node', () => completes('start-node.mjs', 'embedded'))
}

test('Linux x64 with musl', { skip: without('apt', 'musl') }, async (t) => {
  const project = new InstalledProject(musl)
  await testLibraries(t, project, 'linux-x64-musl')
  await tour(t, project)
})

if (runsAllVariants) {
  test('Windows x64, emulated by Wine', { skip: without('apt', 'wine') }, async (t) => {
    const project = new InstalledProject(windows)
    await testLibraries(t, project, 'win32-x64-msvc')
    await tour(t, project)
  })

  // Three emulated processes are too slow for the tour: their elections time out.
  test('Linux arm64, emulated by qemu', { skip: without('apt') }, (t) => testLibraries(t, new InstalledProject(arm64), 'linux-arm64-gnu'))
}
