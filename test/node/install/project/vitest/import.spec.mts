import * as platformatic from '@platformatic/kafka'
import { afterEach, expect, test, vi } from 'vitest'
import { failoverWithoutTimers, kafkajsFailover, platformaticFailover } from '../scenarios.cjs'

afterEach(() => void vi.useRealTimers())

for (const when of ['before', 'after']) {
  test(`fake timers ${when} the import`, async () => {
    vi.useFakeTimers()
    await failoverWithoutTimers((await import('odradek/testing')).startCluster)
    expect(vi.getTimerCount()).toBe(0)
  })
}

test('kafkajs', async () => kafkajsFailover((await import('odradek/testing')).startCluster))

test('@platformatic/kafka', async () => platformaticFailover((await import('odradek/testing')).startCluster, platformatic))
