import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { noRegistryStatus } from '../../protocol/schema-registry-api.ts'
import { hasClusterRegistry } from './discovery.ts'

const without = (status: number) => () => Promise.resolve({ errorCode: ErrorCode.RESOURCE_NOT_FOUND, status })
const brokers = {
  registry: () => Promise.resolve({ errorCode: ErrorCode.NONE, status: 200 }),
  neverUsed: without(noRegistryStatus.neverUsed),
  used: without(noRegistryStatus.used),
  seesFenced: without(noRegistryStatus.usedAndBrokerDown),
  kafka: () => Promise.reject(new AdminError('UNSUPPORTED_VERSION', 'The broker lacks the API.')),
  timedOut: () => Promise.reject(new AdminError('REQUEST_TIMED_OUT', 'The broker did not respond.')),
  pending: () => new Promise<never>(() => {}),
}
type Broker = keyof typeof brokers

const rows: Record<string, [cluster: [Broker, ...Broker[]], expected: boolean]> = {
  'another broker runs it, and a third one hangs': [['used', 'pending', 'registry'], true],
  'it has schemas, and a broker is fenced': [['seesFenced'], true],
  'it has schemas, and a live broker does not respond': [['used', 'timedOut'], true],
  'no broker responds': [['timedOut', 'timedOut'], true],
  'it was switched off': [['used', 'used'], false],
  'it was never used, and a broker does not respond': [['neverUsed', 'timedOut'], false],
  'a broker of a Kafka cluster does not respond': [['kafka', 'timedOut'], false],
}

for (const [name, [cluster, expected]] of Object.entries(rows)) {
  test(`a cluster has ${expected ? 'a' : 'no'} registry if ${name}`, async () => {
    const client = {
      metadata: () => Promise.resolve({ brokers: cluster.map((_, nodeId) => ({ nodeId })) }),
      toAny: brokers[cluster[0]],
      toBroker: (id: number) => brokers[cluster[id] ?? assert.fail()](),
    }
    assert.equal(await hasClusterRegistry(client as unknown as AdminClient), expected)
  })
}
