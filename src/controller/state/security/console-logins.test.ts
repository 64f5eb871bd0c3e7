import assert from 'node:assert/strict'
import { test } from 'node:test'
import { consoleLoginsFeature, loginConfigRecord, loginIdsOf, loginRecordOf } from '../../../metadata/console-logins.ts'
import { newRecord } from '../../../metadata/new-record.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { LoginOperation } from '../../../protocol/messages/alter-console-login.ts'
import { TestController } from '../fixture.test.ts'
import { loginsBytesMax, workPerBrokerMax } from './console-logins.ts'

const idleMs = 1_000
const login = {
  ...{ purpose: 'browser', listener: 'CLIENT', mechanism: 'PLAIN', source: 'password', user: 'alice', brokerId: 1, idleMs },
  ...{ displayName: '', groups: [], groupsProblem: '', storedKey: 'stored', serverKey: 'server', fingerprint: 'print' },
}
const idOf = (number: number): string => number.toString(16).padStart(32, '0')

function setUp() {
  const controller = new TestController()
  for (const id of [1, 2]) controller.register(id, { features: [consoleLoginsFeature] })
  const send = (operation: number, id: string, fields: Partial<typeof login> = {}, receivedAt = 0, lifetimeMs = 100 * idleMs): number =>
    controller.call('alterConsoleLogin', { operation, id, login: { ...login, ...fields }, lifetimeMs }, 0, { receivedAt }).errorCode
  return { controller, send, stored: () => loginIdsOf(controller.follower) }
}

test('a malformed request, or one beside an unfenced Kafka broker, stores nothing', () => {
  const { controller, send, stored } = setUp()
  for (const fields of [{ purpose: 'other' }, { mechanism: 'GSSAPI' }, { source: '' }, { brokerId: 9 }, { idleMs: -1 }])
    assert.equal(send(LoginOperation.create, idOf(1), fields), ErrorCode.INVALID_REQUEST, JSON.stringify(fields))
  assert.equal(send(LoginOperation.create, 'short'), ErrorCode.INVALID_REQUEST)
  assert.equal(send(9, idOf(1)), ErrorCode.INVALID_REQUEST)
  assert.equal(send(LoginOperation.create, idOf(1), { displayName: 'x'.repeat(20_000) }), ErrorCode.THROTTLING_QUOTA_EXCEEDED)
  controller.up(3)
  assert.equal(send(LoginOperation.create, idOf(1)), ErrorCode.UNSUPPORTED_VERSION)
  assert.deepEqual(stored(), [])
})

test('a renewal creates no record, and an end needs the stored key', () => {
  const { send, stored } = setUp()
  send(LoginOperation.create, idOf(1))
  send(LoginOperation.end, idOf(1), { storedKey: 'other' })
  send(LoginOperation.endWork, '', { purpose: 'browser' })
  assert.deepEqual(stored(), [idOf(1)])
  send(LoginOperation.end, idOf(1))
  for (const operation of [LoginOperation.use, LoginOperation.extend]) assert.equal(send(operation, idOf(1)), ErrorCode.RESOURCE_NOT_FOUND)
  assert.deepEqual(stored(), [])
})

test('a write removes malformed records, and those that expired an idle time ago, except the one that it renews', () => {
  const { controller, send, stored } = setUp()
  const malformed = newRecord('config', controller.image.metadataVersion, { ...loginConfigRecord(idOf(9), null), value: '{' })
  for (const image of [controller.image, controller.follower]) image.apply(malformed)
  for (const number of [1, 2]) send(LoginOperation.create, idOf(number))
  send(LoginOperation.create, idOf(3), {}, 2 * idleMs - 1)
  assert.deepEqual(stored(), [1, 2, 3].map(idOf))
  send(LoginOperation.use, idOf(2), {}, 2 * idleMs)
  assert.deepEqual(stored(), [2, 3].map(idOf))
  assert.equal(loginRecordOf(controller.follower, idOf(2))?.usedAt, 2 * idleMs)
})

test("a full store evicts nobody, and work has each broker's own limit beside it", () => {
  const { controller, send, stored } = setUp()
  let count = 0
  while (send(LoginOperation.create, idOf(count), { user: `user-${count}`, displayName: 'é"'.repeat(100) }) === ErrorCode.NONE) count += 1
  assert.equal(stored().length, count)
  const bytes = Buffer.byteLength(JSON.stringify(Object.fromEntries(controller.follower.configs.of(4, '-1'))))
  assert.ok(bytes > 0.98 * loginsBytesMax && bytes < loginsBytesMax + 100, String(bytes))
  for (let at = 0; at < workPerBrokerMax; at += 1)
    assert.equal(send(LoginOperation.create, idOf(count++), { purpose: 'change' }), ErrorCode.NONE)
  assert.equal(send(LoginOperation.create, idOf(count), { purpose: 'change' }), ErrorCode.THROTTLING_QUOTA_EXCEEDED)
  assert.equal(send(LoginOperation.create, idOf(count), { purpose: 'change', brokerId: 2 }), ErrorCode.NONE)
})
