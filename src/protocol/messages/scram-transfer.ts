// Odradek's own APIs, with which a backup copies SCRAM users. Kafka's APIs neither return stored keys nor accept them.
import { bytes, int16, int32, int8, message, string, type StructOf, structs } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const

const userFields = {
  name: string('0+'),
  credentials: structs('0+', {
    mechanism: int8('0+'),
    iterations: int32('0+'),
    salt: bytes('0+'),
    storedKey: bytes('0+'),
    serverKey: bytes('0+'),
  }),
}
export type ScramUser = StructOf<typeof userFields>

export const exportScramUsersRequest = message('ExportScramUsersRequest', 20_200, firstVersion, {})
export const exportScramUsersResponse = message('ExportScramUsersResponse', 20_200, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  users: structs('0+', userFields),
})

export const importScramUsersRequest = message('ImportScramUsersRequest', 20_201, firstVersion, {
  users: structs('0+', userFields),
})
export const importScramUsersResponse = message('ImportScramUsersResponse', 20_201, firstVersion, {
  throttleTimeMs: int32('0+'),
  /** In the order of the request. DUPLICATE_RESOURCE means that the user exists, and is unchanged. */
  users: structs('0+', {
    name: string('0+'),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+' }),
  }),
})
