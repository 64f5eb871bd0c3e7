import { type ObjectStore, StoreError } from './object-store.ts'

export const probeContent = Buffer.from('Odradek wrote this object to check its access. It can be deleted.\n')

/** Writes, reads, lists and deletes the object `key`, which must not be in use. Returns the first problem, or null. */
export async function probeStore(store: ObjectStore, key: string): Promise<string | null> {
  try {
    await store.put(key, probeContent)
    try {
      if (!probeContent.equals(await store.get(key))) return `${store.url} returned other bytes than were written.`
      const { objects } = await store.list(key)
      return objects.some((it) => it.key === key) ? null : `${store.url} does not list a new object. Its listings must be consistent.`
    } finally {
      await store.delete([key])
    }
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return error.message
  }
}
