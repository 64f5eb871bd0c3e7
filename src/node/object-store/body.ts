import { StoreError, type StreamedBody } from '../../base/object-store.ts'

/** Each slice must be written within the stall timeout. */
const sliceBytes = 512 * 1024

/**
 * The bytes of an upload. The last slice is withheld until the source has ended without an error, so that a failed check cannot leave a
 * complete object. The source may reuse a slice's memory when the next one is requested.
 */
export async function* slicesOf(body: Buffer | StreamedBody): AsyncGenerator<Buffer> {
  const sizeBytes = sizeOf(body)
  let bytes = 0
  let last: Buffer | null = null
  for await (const chunk of Buffer.isBuffer(body) ? [body] : body.chunks()) {
    for (let at = 0; at < chunk.length; at += sliceBytes) {
      const slice = chunk.subarray(at, at + sliceBytes)
      bytes += slice.length
      if (bytes < sizeBytes) yield slice
      else last = Buffer.from(slice)
    }
  }
  if (bytes !== sizeBytes) throw new StoreError('corrupt', `the source has ${bytes} bytes instead of ${sizeBytes}`)
  if (last !== null) yield last
}

export function sizeOf(body: Buffer | StreamedBody): number {
  return Buffer.isBuffer(body) ? body.length : body.sizeBytes
}

/** The largest object that is read without a range. */
export const wholeObjectBytesMax = 256 * 1024 ** 2
