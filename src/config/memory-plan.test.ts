import assert from 'node:assert/strict'
import { test } from 'node:test'
import { noLayer } from './layers.ts'
import { memoryLimitKey, planMemory, unlimitedMemory } from './memory-plan.ts'
import { parseServerConfig, reconfigured } from './parse-server-config.ts'

const MiB = 2 ** 20

function parse(limitMiB: number, more: Record<string, number> = {}) {
  const properties = {
    'node.id': 1,
    'process.roles': 'broker',
    'controller.quorum.voters': '9@localhost:9093',
    'controller.listener.names': 'CONTROLLER',
    'log.dirs': '/data',
    [memoryLimitKey]: limitMiB * MiB,
    ...more,
  }
  const parsed = parseServerConfig(Object.entries(properties).map(([name, value]) => ({ name, value: String(value), line: 1 })))
  assert.ok('config' in parsed)
  return { config: parsed.config, unfit: parsed.warnings.filter((it) => it.message.includes('memory limit')).map((it) => it.name) }
}

test('without a limit, and under a large one, the keys keep their defaults', () => {
  for (const { config, unfit } of [parse(0), parse(65_536)]) {
    assert.deepEqual(
      [config.queuedMaxRequestBytes, config.socketRequestMaxBytes, config.replicaFetchResponseMaxBytes, config.logCleanerDedupeBufferSize],
      [256 * MiB, 100 * MiB, 10 * MiB, 128 * MiB],
    )
    assert.deepEqual(unfit, [])
  }
  assert.deepEqual(parse(0).config.memory, unlimitedMemory)
})

test('a limit lowers the defaults, and a dynamic setting still replaces one', () => {
  const { config, unfit } = parse(256)
  assert.deepEqual(
    [config.queuedMaxRequestBytes, config.socketRequestMaxBytes, config.logCleanerDedupeBufferSize, unfit],
    [16 * MiB, 40 * MiB, 10 * MiB, []],
  )
  const changed = reconfigured(config, new Map([['log.cleaner.dedupe.buffer.size', String(64 * MiB)]]), noLayer)
  assert.deepEqual([changed.queuedMaxRequestBytes, changed.logCleanerDedupeBufferSize, changed.memory], [16 * MiB, 64 * MiB, config.memory])
})

test('explicit settings win, and those that do not fit get a warning', () => {
  const { config, unfit } = parse(256, {
    'queued.max.request.bytes': -1,
    'log.cleaner.dedupe.buffer.size': 2 * MiB,
    'message.max.bytes': 60 * MiB,
  })
  assert.deepEqual([config.queuedMaxRequestBytes, config.logCleanerDedupeBufferSize, config.socketRequestMaxBytes], [-1, 2 * MiB, 61 * MiB])
  assert.deepEqual(unfit, ['queued.max.request.bytes', 'message.max.bytes'])
})

test('under a limit, the request budget may be smaller than the largest request', () => {
  assert.deepEqual(parse(512, { 'queued.max.request.bytes': 20 * MiB }).unfit, [])
})

test('brokers divide the limit, and none gets less than the smallest budgets', () => {
  assert.equal(parse(2_080, { 'odradek.server.brokers': 4 }).config.memory.responseBytes, planMemory(512 * MiB).responseBytes)
  assert.equal(planMemory(1, 4).responseBytes, planMemory(256 * MiB).responseBytes)
  assert.equal(planMemory(1, 4).limitBytesMin, 1_056 * MiB)
})
