import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { OutgoingNetwork } from '../../base/ports.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { withLocalRoute } from './local-route.ts'

test("failed dials alternate between the broker's advertised and bound address, and other dials are unchanged", async () => {
  const world = new ClusterWorld(1, 1)
  const routes: unknown[] = []
  const refusing: OutgoingNetwork = {
    dial(_host, _port, { via }) {
      routes.push(via)
      return Promise.reject(new Error('refused'))
    },
  }
  const network = withLocalRoute(refusing, { config: world.node(1).config, interBrokerEndpoint: () => ({ host: 'own', port: 1 }) })
  for (const host of ['own', 'other', 'own', 'own']) await assert.rejects(network.dial(host, 1, { timeoutMs: 1 }))
  assert.deepEqual(routes, [undefined, undefined, world.endpoint(1), undefined])
})
