import { type ObjectStore, type ObjectStoreSettings, stallTimeoutMsDefault } from '../../base/object-store.ts'
import type { ConnectionBudget, Log } from '../../base/ports.ts'
import { SystemClock } from '../system/clock.ts'

/** Implements `Ports.openObjectStore`. Loads only the code of the chosen store. */
export async function openObjectStore(settings: ObjectStoreSettings, budget?: ConnectionBudget, log?: Log): Promise<ObjectStore> {
  const { url, s3, stallTimeoutMs = stallTimeoutMsDefault } = settings
  if (s3 !== undefined) {
    const { S3Store } = await import('./s3-store.ts')
    return new S3Store({ url, s3, stallTimeoutMs }, { environment: process.env, clock: new SystemClock(), budget, log })
  }
  const { DirectoryStore } = await import('./directory-store.ts')
  return new DirectoryStore(url, stallTimeoutMs)
}
