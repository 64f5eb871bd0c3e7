// Odradek's own API with which `odradek backup` reports a backup to the controller.
import { bool, int16, int32, int64, message, string } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const

export const backupFields = {
  location: string('0+'),
  /** The topic patterns; empty for the whole cluster. */
  selection: string('0+'),
  id: string('0+'),
  /** An older backup is overdue. */
  maxAgeMs: int64('0+'),
}

/** In printable ASCII characters. */
export const backupLengthsMax = { location: 256, selection: 128, id: 32 } as const

/** An empty `id` removes the location, or only the given selection of it. A `maxAgeMs` of 0 keeps the earlier value. */
export const recordBackupRequest = message('RecordBackupRequest', 20_202, firstVersion, {
  ...backupFields,
  /** The backup leaves out some topics, so it does not stand in for the backups of selected ones. */
  hasExclusions: bool('0+', { default: false }),
})
export const recordBackupResponse = message('RecordBackupResponse', 20_202, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
})
