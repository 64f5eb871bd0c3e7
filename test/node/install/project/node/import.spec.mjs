import { test } from 'node:test'
import * as platformatic from '@platformatic/kafka'
import { startCluster } from 'odradek/testing'
import { failoverWithoutTimers, platformaticFailover } from '../scenarios.cjs'

test('fake timers after the import', async (t) => {
  t.mock.timers.enable()
  await failoverWithoutTimers(startCluster)
})

test('@platformatic/kafka', () => platformaticFailover(startCluster, platformatic))
