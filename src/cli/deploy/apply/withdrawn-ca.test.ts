import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAuthority } from '../authority.ts'
import { readCluster, writeCluster } from '../cluster-directory.ts'
import { World } from './model-fixture.test.ts'

test('an old commit gives a new host no CA that the other hosts have withdrawn', async () => {
  const world = new World(3, false)
  assert.equal(await world.apply(), 'ok', world.output)
  const { description, tls } = readCluster(world.directory)
  assert.ok(tls)
  const replacement = { directoryId: 'A'.repeat(22), isInitialVoter: false, isJoining: true }
  const cluster = world.checkout()
  writeCluster(cluster, {
    description: { ...description, nodes: description.nodes.map((it) => (it.id === 3 ? { ...it, ...replacement } : it)) },
    tls: { ...tls, trusted: [createAuthority(description.clusterId).chain[0], ...tls.trusted] },
  })
  Object.assign(world.node(3), { files: {}, started: null })
  assert.equal(await world.apply({ cluster }), 'failed')
  assert.match(world.output, /h3: .* has a CA that the other hosts no longer trust/)
  assert.deepEqual(world.node(3).files, {})
})
