// The last good backup at each location. The config APIs do not show its resource, so no backup, restore or mirror link copies it.
import type { Timestamp } from '../base/units.ts'
import type { BackupAge } from '../protocol/health-fields.ts'
import { parseStruct } from '../protocol/json-struct.ts'
import { backupFields } from '../protocol/messages/record-backup.ts'
import { int64, type StructOf, structs } from '../protocol/schema.ts'
import type { ClusterImage } from './image.ts'
import { timelineResource } from './timeline.ts'

export const lastBackupsKey = 'odradek.last.backups'

/** `recordedAt` comes from the controller's clock, so that a wrong clock on the backup host cannot hide a stopped timer. */
const storedFields = { backups: structs('0+', { ...backupFields, recordedAt: int64('0+') }) }

type Stored = StructOf<typeof storedFields>

/** Oldest first. */
export function lastBackupsOf(image: ClusterImage): Stored['backups'] {
  const text = image.configs.of(timelineResource.type, timelineResource.name).get(lastBackupsKey)
  return text === undefined ? [] : ((parseStruct(storedFields, text) as Stored | null)?.backups ?? [])
}

export function backupAgesOf(image: ClusterImage, now: Timestamp): BackupAge[] {
  return lastBackupsOf(image).map(({ recordedAt, ...backup }) => ({ ...backup, ageMs: Math.max(0, Math.floor(now - recordedAt)) }))
}

export function lastBackupsRecord(backups: Stored['backups']) {
  const value = backups.length === 0 ? null : JSON.stringify({ backups })
  return { resourceType: timelineResource.type, resourceName: timelineResource.name, name: lastBackupsKey, value }
}
