import { type ObjectStore, type ObjectStoreSettings, stallTimeoutMsDefault } from '../../base/object-store.ts'

/** Implements `Ports.openObjectStore`. Loads only the code of the chosen store. */
export async function openObjectStore(settings: ObjectStoreSettings): Promise<ObjectStore> {
  const { url, stallTimeoutMs = stallTimeoutMsDefault } = settings
  const { DirectoryStore } = await import('./directory-store.ts')
  return new DirectoryStore(url, stallTimeoutMs)
}
