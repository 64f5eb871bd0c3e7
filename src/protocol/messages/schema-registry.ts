// Odradek's own APIs for the built-in schema registry. See decision 0150.
import { bool, bytes, int16, int32, int64, message, string } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const
const outcome = { throttleTimeMs: int32('0+'), errorCode: int16('0+'), errorMessage: string('0+', { nullable: '0+', default: null }) }

/** From a client to any broker: one request of the REST API. A broker without a registry returns RESOURCE_NOT_FOUND. */
export const callSchemaRegistryRequest = message('CallSchemaRegistryRequest', 20_070, firstVersion, {
  method: string('0+'),
  /** Percent-encoded, with the query. */
  path: string('0+'),
  body: bytes('0+'),
})
export const callSchemaRegistryResponse = message('CallSchemaRegistryResponse', 20_070, firstVersion, {
  ...outcome,
  status: int16('0+'),
  body: bytes('0+'),
})

/** From a broker to the leader of `_schemas`. */
export const syncSchemasRequest = message('SyncSchemasRequest', 20_071, firstVersion, {
  /** From the previous response. If it is outdated, the response starts at the beginning of the log. */
  generation: string('0+'),
  /** The sender has read up to here. */
  offset: int64('0+'),
  /** Empty for a read. Otherwise it is appended if the log ends at `offset`, and the response has no records. */
  batch: bytes('0+'),
  /** How often other writers have preceded this change. */
  conflicts: int32('0+'),
  timeoutMs: int32('0+'),
})
export const syncSchemasResponse = message('SyncSchemasResponse', 20_071, firstVersion, {
  ...outcome,
  generation: string('0+'),
  batches: bytes('0+'),
  nextOffset: int64('0+'),
  highWatermark: int64('0+'),
})

/** From a broker to the controller. */
export const reserveSchemaIdRequest = message('ReserveSchemaIdRequest', 20_072, firstVersion, {
  /** The ids up to this one are in use. */
  highestId: int32('0+'),
  needsNewId: bool('0+'),
})
export const reserveSchemaIdResponse = message('ReserveSchemaIdResponse', 20_072, firstVersion, {
  ...outcome,
  /** The new id, if one was requested. */
  highestId: int32('0+'),
  hasTopic: bool('0+'),
})
