import type { Prng } from '../../base/prng.ts'
import type { Timestamp, Uuid } from '../../base/units.ts'
import { type Api, apis } from '../../protocol/apis.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import {
  baseSequenceAtByte,
  baseTimestampAtByte,
  maxTimestampAtByte,
  producerEpochAtByte,
  producerIdAtByte,
  stampCrc,
} from '../../protocol/records/batch-header.ts'
import { type Field, type Fields, type Primitive, versions, within } from '../../protocol/schema.ts'
import type { AnyMessage } from '../wire/random-message.ts'
import { integerBoundaries } from './settings.ts'

/** The APIs of a broker's listener. UnregisterBroker is left out: taking a broker out of service is its purpose. */
export const clientApis: readonly Api[] = Object.values<Api>(apis).filter(
  (api) => api.listeners.includes('broker') && api !== apis.unregisterBroker,
)

/** The objects that generated requests name, so that they pass the lookups and reach the arithmetic. */
export interface RequestTargets {
  readonly topic: string
  readonly topicId: Uuid
  readonly groupId: string
  readonly memberId: string
  /** The generation of a classic group, or the member epoch in a consumer group. */
  readonly memberEpoch: number
  readonly now: Timestamp
}

const integerBits: Partial<Record<Primitive, bigint>> = { int8: 8n, int16: 16n, int32: 32n, int64: 64n }
/** Most fields stay ordinary, because the first invalid field ends a request early. */
const boundaryChance = 0.3
/** Fields that select an object or a mode: nearly every boundary value makes the request miss. */
const selectors = /^(partition|partitionIndex|index|acks|session(Id|Epoch))$/
/** ConsumerProtocolSubscription version 0, with no topics and null user data. */
const emptySubscription = Buffer.from('000000000000ffffffff', 'hex')

function boundaryInteger(prng: Prng, bits: bigint): bigint {
  return prng.pick(integerBoundaries.filter((value) => BigInt.asIntN(Number(bits), value) === value))
}

/** One record with an exact int64 timestamp, which the batch builder's `number` cannot carry. */
export function batchAt(timestamp: bigint, key: string, value: string | null): Buffer {
  const batch = buildBatch({ timestamp: 0 }, [{ key: Buffer.from(key), value: value === null ? null : Buffer.from(value) }])
  batch.writeBigInt64BE(timestamp, baseTimestampAtByte)
  batch.writeBigInt64BE(timestamp, maxTimestampAtByte)
  stampCrc(batch, 0, batch.length)
  return batch
}

/** A request body in which some of the integer fields have boundary values. */
export function boundaryRequest(prng: Prng, api: Api, version: number, targets: RequestTargets): AnyMessage {
  const struct = (fields: Fields): AnyMessage =>
    Object.fromEntries(
      Object.entries(fields)
        .filter(([, field]) => within(versions(field.versions), version))
        .map(([name, field]) => [name, valueOf(name, field)]),
    )
  const valueOf = (name: string, field: Field<unknown>): unknown => {
    const { shape, options } = field
    if (shape.kind === 'struct') return struct(shape.fields)
    const isNullable = options.nullable !== undefined && within(versions(options.nullable), version)
    if (shape.kind === 'primitive')
      return isNullable && shape.type === 'string' && !/^(protocol)?(name|type)$/i.test(name)
        ? null
        : primitive(prng, name, shape.type, options.default, targets)
    if (prng.chance(/^(assignments|configs|topicPartitions|forgottenTopicsData)$/.test(name) ? 0.6 : 0.05)) return []
    return [shape.kind === 'structs' ? struct(shape.fields) : primitive(prng, name, shape.element, undefined, targets)]
  }
  return struct(api.request.fields)
}

function primitive(prng: Prng, name: string, type: Primitive, fallback: unknown, targets: RequestTargets): unknown {
  const bits = integerBits[type]
  if (bits !== undefined)
    return prng.chance(selectors.test(name) ? boundaryChance / 3 : boundaryChance)
      ? Number(boundaryInteger(prng, bits))
      : ordinaryInteger(prng, name, fallback, targets)
  if (type === 'bool') return prng.chance(0.3)
  if (type === 'uuid') return targets.topicId
  if (type === 'records') return boundaryBatch(prng, targets.now)
  if (type === 'bytes') return name === 'metadata' ? emptySubscription : Buffer.alloc(0)
  if (type !== 'string') return 0
  if (/group|key/i.test(name)) return targets.groupId
  if (name === 'memberId') return prng.chance(0.8) ? targets.memberId : ''
  return name === 'protocolType' ? 'consumer' : targets.topic
}

function ordinaryInteger(prng: Prng, name: string, fallback: unknown, targets: RequestTargets): unknown {
  if (/^(generationId|memberEpoch)/.test(name)) return prng.pick([targets.memberEpoch, targets.memberEpoch, 0, -1])
  if (/TimeoutMs$|^timeoutMs$/.test(name)) return 10_000
  if (/bytes$/i.test(name)) return 1_024
  if (name === 'acks') return prng.pick([-1, 1])
  if (name === 'replicaId') return -1
  return fallback ?? (/^(numPartitions|replicationFactor|count)$/.test(name) ? 1 : 0)
}

function boundaryBatch(prng: Prng, now: Timestamp): Buffer {
  const batch = batchAt(prng.chance(0.5) ? boundaryInteger(prng, 64n) : BigInt(now), 'key', prng.chance(0.3) ? null : 'value')
  if (prng.chance(0.5)) {
    batch.writeBigInt64BE(boundaryInteger(prng, 64n), producerIdAtByte)
    batch.writeInt16BE(prng.chance(0.5) ? 0 : Number(boundaryInteger(prng, 16n)), producerEpochAtByte)
    batch.writeInt32BE(prng.chance(0.5) ? 0 : Number(boundaryInteger(prng, 32n)), baseSequenceAtByte)
    stampCrc(batch, 0, batch.length)
  }
  return batch
}
