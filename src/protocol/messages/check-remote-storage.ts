import { int16, int32, int8, message, string, uuid } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const

/** `probe` tries every operation. The single steps show whether two brokers share a store. */
export const StoreCheckStep = { probe: 0, write: 1, read: 2, delete: 3 } as const

/** Odradek's own API. Asks a broker, which has the credentials, to use a test object in its remote store. */
export const checkRemoteStorageRequest = message('CheckRemoteStorageRequest', 20_015, firstVersion, {
  step: int8('0+'),
  objectId: uuid('0+'),
  timeoutMs: int32('0+'),
})
export const checkRemoteStorageResponse = message('CheckRemoteStorageResponse', 20_015, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
  /** Null if the step succeeded. */
  problem: string('0+', { nullable: '0+', default: null }),
})
