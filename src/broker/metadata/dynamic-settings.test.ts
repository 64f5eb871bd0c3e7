import assert from 'node:assert/strict'
import { test } from 'node:test'
import { brokerConfigs } from '../../config/broker-configs.ts'
import type { ConfigKey } from '../../config/config-key.ts'
import { takesEffect } from '../../config/ineffective-configs.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import { alterConfigs } from '../../network/client/configs.ts'
import { createTopic } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'

const samples: Readonly<Record<string, string>> = {
  'compression.type': 'gzip',
  'errors.deadletterqueue.topic.name.prefix': 'dead.',
  'log.cleanup.policy': 'compact',
  'log.message.timestamp.type': 'LogAppendTime',
  'max.connections.per.ip.overrides': '127.0.0.1:50',
  'compression.gzip.level': '2',
  'odradek.replica.balance.disk.percent': '70',
}

function otherValue({ name, type, default: text }: ConfigKey): string {
  if (type === 'boolean') return String(text !== 'true')
  if (type === 'double') return '0.4'
  const value = Number(text ?? -1)
  return samples[name] ?? String(value < 0 || value > 1e9 ? 50_000_000 : value + 1)
}

async function start(properties: Readonly<Record<string, string>>) {
  const world = new ClusterWorld(1, 1, properties)
  await world.startAll()
  await createTopic(world, 't', 1)
  const { context, replicas } = world.node(1).incarnation?.broker['parts'] ?? assert.fail('the node is down')
  const inUse = () => ({
    config: { ...context.view.config, staticConfig: null },
    merged: context.settings.ofBroker(),
    topic: context.settings.of('t').topic,
    log: replicas.hosted.peekByName('t', 0)?.log.config,
  })
  return { world, inUse }
}

test('with every cluster-wide key set dynamically, a running broker has the settings of one that started with them', async () => {
  const changes = [...brokerConfigs.values()]
    .filter((it) => it.mode === 'cluster-wide' && takesEffect({ type: ResourceType.BROKER, name: '' }, it.name))
    .map((it) => ({ name: it.name, operation: 'set', value: otherValue(it) }) as const)
  const expected = (await start(Object.fromEntries(changes.map((it) => [it.name, it.value])))).inUse()
  const { world, inUse } = await start({})
  assert.notDeepEqual(inUse().log, expected.log)
  await world.run(alterConfigs(world.admin(), [{ type: 'broker', name: '', changes }]))
  await world.clock.advance(100)
  assert.deepEqual(inUse(), expected)
})
