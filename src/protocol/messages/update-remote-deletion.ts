// Odradek's own API, with which a broker advances the deletion of a folder in tiered storage. See docs/internals/tiered-storage.md.
import { int16, int32, int64, message, string, uuid } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const

export const updateRemoteDeletionRequest = message('UpdateRemoteDeletionRequest', 20_019, firstVersion, {
  folderId: uuid('0+'),
  ownerId: uuid('0+'),
  /** `schedule`, `start` or `finish`. */
  step: string('0+'),
  /** The broker's wall clock. */
  timestamp: int64('0+'),
})

export const updateRemoteDeletionResponse = message('UpdateRemoteDeletionResponse', 20_019, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
})
