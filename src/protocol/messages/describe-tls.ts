import { bool, int16, int32, message, string, structs } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const

/** Odradek's own API. The active controller asks a standby for the state of its stores, because clients cannot reach a standby. */
export const describeTlsRequest = message('DescribeTlsRequest', 20_164, firstVersion, {})
export const describeTlsResponse = message('DescribeTlsResponse', 20_164, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  /** The fields of `StoreProblem`. */
  problems: structs('0+', { owner: string('0+'), isRefusal: bool('0+'), message: string('0+') }),
})
