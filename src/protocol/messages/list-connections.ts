import { bool, int16, int32, int64, message, string, structs } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const
const filter = string('0+', { nullable: '0+', default: null })

/** A response has at most this many entries. */
export const connectionEntriesMax = 10_000
/** Longer client ids and software names are truncated. */
export const clientTextCharsMax = 200

/** Odradek's own API. Lists the open connections of a broker's listeners. A null filter matches all. */
export const listConnectionsRequest = message('ListConnectionsRequest', 20_190, firstVersion, {
  user: filter,
  clientId: filter,
  /** An IP address in Java's notation. */
  address: filter,
  /** One entry for each connection, instead of one for all that differ only in their port. */
  each: bool('0+'),
  limit: int32('0+'),
})
export const listConnectionsResponse = message('ListConnectionsResponse', 20_190, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  /** The number of matching connections, including those beyond the limit. */
  total: int32('0+'),
  /** The largest first. */
  entries: structs('0+', {
    /** Null until the SASL login has finished. */
    user: string('0+', { nullable: '0+' }),
    /** Null without SASL. */
    mechanism: string('0+', { nullable: '0+' }),
    clientId: string('0+'),
    softwareName: string('0+'),
    softwareVersion: string('0+'),
    address: string('0+'),
    /** -1 unless the request has `each`. */
    port: int32('0+'),
    listener: string('0+'),
    connections: int32('0+'),
    /** Of the oldest connection. */
    ageMs: int64('0+'),
    /** Of the most recently used connection. */
    idleMs: int64('0+'),
  }),
})
