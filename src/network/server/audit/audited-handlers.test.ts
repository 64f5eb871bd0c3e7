import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Ports } from '../../../base/ports.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { contextOf } from '../../../sim/broker/fake-broker.ts'
import { type Handlers, noResponse } from '../handlers.ts'
import { AuditTrail, success } from './audit-trail.ts'
import { auditedHandlers } from './audited-handlers.ts'

function stageOf(handlers: Handlers) {
  const ports = { clock: { mono: () => 0, wall: () => 0 }, log: { write: () => {} } } as unknown as Ports
  const trail = new AuditTrail(ports, 1)
  return { trail, audited: auditedHandlers(handlers, { ports, authorizer: null, image: () => assert.fail() }, trail) }
}

test("the stage returns the handler's own promise, and logs a request that ends in any way", async () => {
  const outcomes = [
    Promise.resolve({ errorCode: ErrorCode.NONE, errorMessage: null }),
    Promise.resolve(noResponse),
    Promise.reject(new Error('bug')),
  ]
  const { trail, audited } = stageOf({ unregisterBroker: ({ brokerId }) => outcomes[brokerId] ?? assert.fail() })
  outcomes.forEach((it, brokerId) => assert.equal(audited.unregisterBroker?.({ brokerId }, contextOf(0)), it))
  await Promise.allSettled(outcomes)
  assert.deepEqual(
    trail.entries().map((it) => `${it.object} ${it.result}`),
    ['broker 0 OK', 'broker 1 NO_RESPONSE', 'broker 2 NO_RESPONSE'],
  )
})

test("a node's client id does not hide a change", async () => {
  const { trail, audited } = stageOf({ deleteGroups: () => ({ results: [{ groupId: 'g', errorCode: ErrorCode.NONE }] }) })
  await audited.deleteGroups?.({ groupsNames: ['g'] }, { ...contextOf(0), clientId: 'broker-1' })
  assert.equal(trail.entries().length, 1)
})

test('Produce and Fetch do not pass the stage', () => {
  const handlers = { produce: () => assert.fail(), fetch: () => assert.fail() }
  assert.deepEqual(stageOf(handlers).audited, handlers)
})

test('padding cannot push a detail of a successful change out of the trail', () => {
  const { trail } = stageOf({})
  const details = Array.from({ length: 500 }, (_, i) => `partition ${i}`)
  trail.record({ principal: 'User:a', address: '192.0.2.7', clientId: '' }, 'DeleteRecords', {
    object: 'topic t',
    details,
    result: success,
  })
  assert.ok(trail.entries().length > 1)
  assert.deepEqual(
    trail.entries().flatMap((it) => it.details.split(', ')),
    details,
  )
})
