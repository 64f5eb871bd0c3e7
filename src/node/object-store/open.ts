import { type ObjectStore, type ObjectStoreSettings, stallTimeoutMsDefault } from '../../base/object-store.ts'
import type { ConnectionBudget, Log } from '../../base/ports.ts'
import { SystemClock } from '../system/clock.ts'

/** Implements `Ports.openObjectStore`. Loads only the code of the chosen store. */
export function openObjectStore(settings: ObjectStoreSettings, budget?: ConnectionBudget, log?: Log): Promise<ObjectStore> {
  return open(settings, false, budget, log)
}

/** Its files are private, its transfers may be slow, and it follows a bucket policy that demands `If-None-Match`. */
export function openBackupStore(settings: ObjectStoreSettings): Promise<ObjectStore> {
  return open(settings, true)
}

async function open(settings: ObjectStoreSettings, isForBackups: boolean, budget?: ConnectionBudget, log?: Log): Promise<ObjectStore> {
  const { url, s3, stallTimeoutMs = stallTimeoutMsDefault } = settings
  if (s3 !== undefined) {
    const { S3Store } = await import('./s3-store.ts')
    return new S3Store({ url, s3, stallTimeoutMs }, { environment: process.env, clock: new SystemClock(), budget, log }, { isForBackups })
  }
  const { DirectoryStore } = await import('./directory-store.ts')
  return new DirectoryStore(url, stallTimeoutMs, { isForBackups })
}
