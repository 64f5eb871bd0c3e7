import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { plaintext } from '../../config/plaintext.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { connectToSource } from './source-client.ts'

const pinned = { security: plaintext, bootstrapServers: { value: 'SSL://East1:9092, east2:9092' } }
const write = mock.fn()
const broker = {
  ports: { clock: new ManualClock(), log: { write }, disk: { exists: (path: string) => !path.includes('missing') } },
  config: { nodeId: 1, mirrorCredentialsDir: '/links' },
  options: {
    readClientProperties: (path: string) =>
      path === '/links/east.properties' ? Promise.resolve(pinned) : Promise.reject(new Error('secret')),
  },
} as unknown as BrokerContext
const connect = (credentials: string, ...bootstrapServers: string[]) => connectToSource(broker, { credentials, bootstrapServers })

test('credentials are used only for the addresses that their file lists', async () => {
  assert.equal((await connect('east', 'east1:9092')).options.security?.owner, 'mirror credentials east')
  await assert.rejects(connect('east', 'east1:9092', 'other:9092'), { problem: 'invalid-credentials', message: /does not list other:9092/ })
})

test('bad addresses and credentials give a named problem that does not quote the file', async () => {
  await assert.rejects(connect('', 'east1'), { problem: 'source-unreachable' })
  await assert.rejects(connect('../east', 'east1:9092'), { problem: 'invalid-credentials', message: /only letters/ })
  await assert.rejects(connect('missing', 'east1:9092'), { message: /missing.properties does not exist/ })
  await assert.rejects(connect('broken', 'east1:9092'), { problem: 'invalid-credentials', message: /^(?!.*secret)/ })
  assert.doesNotMatch(write.mock.calls.flatMap((it) => it.arguments).join(), /secret/)
})
