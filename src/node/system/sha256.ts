/** Hashes in the thread pool. The event loop only copies the bytes, which takes about 2 ms for a backup's object of 8 MB. */
export async function sha256(bytes: Buffer): Promise<string> {
  return Buffer.from(await crypto.subtle.digest('SHA-256', bytes as Buffer<ArrayBuffer>)).toString('hex')
}
