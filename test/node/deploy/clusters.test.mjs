// @tier integration
// @seconds 15
// Starts the compose files' services and the StatefulSet's pods as processes, with their own commands, variables and probes.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { root } from '../../rig/peers.mjs'
import { produceAndConsume, stockClient } from '../../rig/plain-server.mjs'
import { Container, documentsOf, Network } from './containers.mjs'
import { Pods } from './pods.mjs'

/** Saves the 3 s for which a new consumer group waits. */
const quickGroups = { KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0 }
const resources = { ODRADEK_RESOURCES: `${root}/examples/resources.yaml` }

describe('deployments', { concurrency: true, skip: process.platform !== 'linux' && 'needs Linux' }, () => {
  for (const file of ['one-node.yaml', 'three-nodes.yaml']) {
    test(`${file} becomes healthy and serves a client on the published ports`, async (t) => {
      const [{ services }] = documentsOf(`compose/${file}`)
      const network = new Network()
      const nodes = []
      for (const [name, { environment, healthcheck, ports, volumes }] of Object.entries(services)) {
        const container = new Container(
          await network.translate({ ...environment, ...quickGroups, ...resources }, name, Object.keys(services)),
        )
        t.after(() => container.kill())
        const [, advertised] = /EXTERNAL:\/\/localhost:(\d+)/.exec(environment.KAFKA_ADVERTISED_LISTENERS) ?? []
        assert.ok(ports.includes(`127.0.0.1:${advertised}:${advertised}`))
        assert.equal(volumes[0].split(':')[1], environment.KAFKA_LOG_DIRS)
        container.start(['/etc/kafka/docker/run'])
        nodes.push({ container, check: healthcheck.test.slice(1), port: await network.port(name, Number(advertised)) })
      }
      for (const { container, check } of nodes) await container.waitFor('healthy', async () => (await container.exec(check)).status === 0)
      // Each node reports the skipped user when it has applied the file.
      for (const { container } of nodes) await container.waitFor('the resources', () => /resources\.yaml: .*ACLs/.test(container.output))
      assert.match(nodes.map((it) => it.container.output).join(), /created queue emails/)
      assert.deepEqual(await produceAndConsume(stockClient(nodes.map((it) => it.port)), 'orders', 'one'), ['one'])
      const queue = await nodes[0]?.container.exec(['odradek', 'queue', 'create', 'jobs', '-b', `127.0.0.1:${nodes[0].port}`])
      assert.equal(queue?.status, 0, queue?.stderr)
      assert.equal(await nodes[0]?.container.stop(), 0)
      for (const { container } of nodes) assert.doesNotMatch(container.output, /Cannot apply/)
      assert.notEqual((await nodes[0]?.container.exec(nodes[0].check))?.status, 0)
    })
  }

  test('the StatefulSet starts, scales to a fourth broker, and a replaced pod keeps its data', async (t) => {
    const [statefulSet] = documentsOf('kubernetes/without-login/statefulset.yaml')
    statefulSet.spec.replicas++
    const pods = await new Pods(t, [statefulSet], quickGroups).createNodes()
    await Promise.all(pods.map((it) => it.start()))
    assert.deepEqual(
      pods.map((it) => /started as ([\w ]+)/.exec(it.container.output)?.[1]),
      ['broker and controller', 'broker and controller', 'broker and controller', 'broker'],
    )
    const client = stockClient(pods.map((it) => it.port))
    await produceAndConsume(client, 'orders', 'before')
    assert.equal(await pods[2]?.container.stop(), 0)
    await pods[2]?.start()
    assert.deepEqual(await produceAndConsume(client, 'orders', 'after'), ['before', 'after'])
  })
})
