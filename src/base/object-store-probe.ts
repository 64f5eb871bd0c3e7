import { type ObjectStore, storageClassBytesMin, StoreError } from './object-store.ts'

export const probeContent = Buffer.from('Odradek wrote this object to check its access. It can be deleted.\n')

/** Sends the requests of a segment's upload, read and deletion. No key may start with `name`. Returns the first problem, or null. */
export async function probeStore(store: ObjectStore, name: string): Promise<string | null> {
  const keys = { prefix: `${name}.`, data: `${name}.log`, manifest: `${name}.manifest` }
  const data = Buffer.alloc(storageClassBytesMin, probeContent)
  const written: string[] = []
  async function* chunks(): AsyncIterable<Buffer> {
    yield data
  }
  const problem = await problemOf(async () => {
    await store.put(keys.data, { sizeBytes: data.length, chunks })
    written.push(keys.data)
    await store.put(keys.manifest, probeContent)
    written.push(keys.manifest)

    const part = await store.get(keys.data, { start: 1, length: data.length - 2 })
    if (!part.equals(data.subarray(1, -1)) || !probeContent.equals(await store.get(keys.manifest)))
      return `${store.url} returned other bytes than were written.`

    const [first] = (await store.list(keys.prefix, { isShallow: true })).objects
    const [second] = (await store.list(keys.prefix, { after: keys.data })).objects
    if (first?.key !== keys.data || second?.key !== keys.manifest)
      return `${store.url} does not list a new object. Its listings must be consistent.`
    return first.sizeBytes === data.length ? null : `${store.url} lists ${first.sizeBytes} bytes for an object of ${data.length} bytes.`
  })
  const deletionProblem = await problemOf(() => store.delete(written).then(() => null))
  return problem ?? deletionProblem
}

async function problemOf(check: () => Promise<string | null>): Promise<string | null> {
  try {
    return await check()
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return error.message
  }
}
