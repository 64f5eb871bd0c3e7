import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Ports } from '../../../base/ports.ts'
import { Prng } from '../../../base/prng.ts'
import { apis } from '../../../protocol/apis.ts'
import { decode, encode } from '../../../protocol/codec.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Schema } from '../../../protocol/schema.ts'
import { contextOf } from '../../../sim/broker/fake-broker.ts'
import { type AnyMessage, randomMessage } from '../../../sim/wire/random-message.ts'
import { noResponse, type RequestContext } from '../handlers.ts'
import { apiChanges } from './api-changes.ts'
import { AuditTrail } from './audit-trail.ts'
import { auditedHandlers, type AuditingNode } from './audited-handlers.ts'
import { auditedCommitsPerSeries } from './routine-requests.ts'
import type { AuditedApi } from './unaudited-apis.ts'

type Outcome = AnyMessage | typeof noResponse

/** Returns a function that passes a request through the stage, and returns the lines that it caused. */
function stageOf(name: AuditedApi, clientId = 'app') {
  const lines: string[] = []
  const write = (level: string, _event: string, message: string): void => void lines.push(`${level} ${message}`)
  const ports = { clock: { mono: () => 0, wall: () => 0 }, log: { write } } as unknown as Ports
  const node = { kind: 'broker', ports, authorizer: null, image: () => ({ topics: { byId: () => undefined } }) } as unknown as AuditingNode
  const context = { ...contextOf(0), clientId }
  let next: Outcome = noResponse
  const handlers = auditedHandlers({ [name]: () => next }, node, new AuditTrail(ports, 1))
  const handler = handlers[name] as unknown as (request: AnyMessage, context: RequestContext) => Outcome
  return (request: AnyMessage, outcome: Outcome): string[] => {
    next = outcome
    assert.equal(handler(request, context), outcome)
    return lines.splice(0)
  }
}

function decoded(schema: Schema, version: number, draft: AnyMessage): AnyMessage {
  return decode(schema, version, encode(schema, version, draft as never))
}

for (const name of Object.keys(apiChanges) as AuditedApi[]) {
  test(`${name}: any request and response give only single, bounded audit lines`, () => {
    const api = apis[name]
    const prng = new Prng(1)
    let count = 0
    for (let version = api.versionMin; version <= api.versionMax; version += 1)
      for (let round = 0; round < 10; round += 1) {
        const request = decoded(api.request, version, randomMessage(prng, api.request, version))
        const response = decoded(api.response, version, randomMessage(prng, api.response, version))
        for (const outcome of [response, { ...response, errorCode: ErrorCode.NONE }, noResponse] as const)
          for (const line of stageOf(name, 'adminclient-1')(request, outcome)) {
            assert.match(line, /^info \w+ by \P{Cc}{1,5000}$/u)
            count += 1
          }
      }
    assert.ok(count > 0)
  })
}

const deletion = (name: string, partitionIndex = 0) => ({ name, partitions: [{ partitionIndex, offset: 5, errorCode: ErrorCode.NONE }] })

test('a topic that is named repeatedly has all its results, and they are read once', () => {
  let reads = 0
  const topics = Array.from({ length: 50 }, (_, at) => deletion('t', at))
  const counted = topics.map(({ name, partitions }) => ({
    name,
    get partitions() {
      reads += 1
      return partitions
    },
  }))
  const lines = stageOf('deleteRecords')({ topics }, { topics: counted })
  assert.deepEqual(new Set(lines.map((it) => it.split(': ')[1])), new Set(['OK']))
  assert.equal(reads, topics.length)
})

test("only the first purges of Kafka Streams' repartition topics are logged", () => {
  const linesOf = (clientId: string, ...names: string[]): number => {
    const send = stageOf('deleteRecords', clientId)
    const body = { topics: names.map((it) => deletion(it)) }
    return Array.from({ length: 10 }, () => send(body, body)).flat().length
  }
  assert.equal(linesOf('app-admin', 'app-a-repartition'), auditedCommitsPerSeries)
  assert.equal(linesOf('app-admin', 'app-a-repartition', 'orders'), 20)
  assert.equal(linesOf('odradek-admin', 'app-a-repartition'), 10)
})

test('`odradek consume` leaves its group without a line, and the removal of a member has one', () => {
  const leave = (member: AnyMessage): string[] =>
    stageOf('leaveGroup', 'odradek-admin')({ groupId: 'g', members: [member] }, { members: [{ errorCode: ErrorCode.NONE }] })
  assert.deepEqual(leave({ memberId: 'm', groupInstanceId: null, reason: null }), [])
  assert.match(leave({ memberId: '', groupInstanceId: 'i', reason: null }).join(), /: OK: group "g": remove "i"$/)
})
