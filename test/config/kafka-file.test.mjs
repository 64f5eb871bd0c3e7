// @tier integration
// A file with the leftovers of a long-lived Kafka deployment formats, starts and serves a stock client.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { programs } from '../rig/node.mjs'
import { produceAndConsume, runServer, stockClient } from '../rig/plain-server.mjs'
import { freePorts, removeDirectory, temporaryDirectory } from '../rig/processes.mjs'

const brokerResource = 4

test("a file with unknown keys, a policy class and Kafka's heartbeat interval serves a client", async (t) => {
  const cwd = temporaryDirectory('kafka-file')
  const [port, controllerPort] = await freePorts(2)
  const lines = [
    'process.roles=broker,controller',
    'node.id=3',
    `controller.quorum.voters=3@127.0.0.1:${controllerPort}`,
    `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
    'controller.listener.names=CONTROLLER',
    'log.dirs=bücher',
    'num.partitons=4',
    'create.topic.policy.class.name=com.example.Names',
    'zookeeper.connect=127.0.0.1:1',
    'confluent.balancer.enable=true',
    'broker.heartbeat.interval.ms=2000',
    'socket.request.max.bytes=600000000',
    'offsets.topic.replication.factor=1',
    'group.initial.rebalance.delay.ms=0',
  ]
  writeFileSync(join(cwd, 'server.properties'), lines.join('\n'))
  const [program, ...args] = programs.odradek.server('').slice(0, -2)
  execFileSync(program, [...args, 'storage', 'format', '-t', 'q1Sh-9_ISia_zwGINzRvyQ', '-c', 'server.properties'], { cwd, stdio: 'pipe' })
  assert.ok(existsSync(join(cwd, 'bücher', 'meta.properties')))

  const node = runServer(t, ['server.properties'], { cwd })
  t.after(() => removeDirectory(cwd))
  await node.started()
  assert.deepEqual(await produceAndConsume(stockClient([port]), 'orders', 'first'), ['first'])
  assert.match(node.output(), /server\.properties:7: num\.partitons .*did you mean num\.partitions\?/)
  assert.match(node.output(), /server\.properties:8: .*the policy is not enforced/)

  const admin = stockClient([port]).admin()
  await admin.connect()
  try {
    const alter = (name) => admin.alterConfigs({ resources: [{ type: brokerResource, name: '3', configEntries: [{ name, value: '1' }] }] })
    await alter('com.example.tool.setting')
    await assert.rejects(alter('num.partitions'), { type: 'INVALID_REQUEST' })
  } finally {
    await admin.disconnect()
  }
  assert.equal(await node.stop(), 0, node.output())
})
