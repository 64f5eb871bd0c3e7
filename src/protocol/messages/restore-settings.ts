// Odradek's own API, with which a broker returns the settings that recovered metadata has lost (decision 0161).
import { bool, int16, int32, int64, int8, message, string, type StructOf, structs, uuid } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const
const configFields = { name: string('0+'), value: string('0+') }

export const savedResourceFields = {
  type: int8('0+'),
  name: string('0+'),
  /** The zero id for a broker. */
  topicId: uuid('0+'),
  configs: structs('0+', configFields),
}
export type SavedResource = StructOf<typeof savedResourceFields>

/** Orders the copies of different brokers. */
export const copyIdFields = {
  /** The position in the lost timeline at which the copy was saved. */
  generation: int32('0+'),
  offset: int64('0+'),
  /** Equal for copies of the same settings. */
  checksum: int64('0+'),
}
export type CopyId = StructOf<typeof copyIdFields>

export const savedSettingsFields = {
  /** The limits of a topic without overrides on that broker. */
  inherited: structs('0+', configFields),
  /** The start of the cluster's range of producer ids, which a link moves. */
  producerIdRange: int64('0+'),
  resources: structs('0+', savedResourceFields),
}
export type SavedSettings = StructOf<typeof savedSettingsFields>

export const restoreSettingsRequest = message('RestoreSettingsRequest', 20_031, firstVersion, {
  ...copyIdFields,
  ...savedSettingsFields,
  /** A copy takes several requests. */
  isLast: bool('0+'),
})

export const restoreSettingsResponse = message('RestoreSettingsResponse', 20_031, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
})
