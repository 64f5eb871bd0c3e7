/// <reference lib="es2024.arraybuffer" />
import { closeSync, fstatSync, openSync, readSync } from 'node:fs'

/**
 * Passes a file's bytes and owner to `use`, and then returns the memory to the operating system. An ordinary Buffer would stay until a
 * full garbage collection, which an idle node may not have for hours.
 */
export function withFileBytes<T>(path: string, use: (bytes: Buffer, uid: number) => T): T {
  const fd = openSync(path, 'r')
  let memory: ArrayBuffer | undefined
  try {
    const { size, uid } = fstatSync(fd)
    memory = new ArrayBuffer(size, { maxByteLength: size })
    const bytes = Buffer.from(memory, 0, size)
    for (let at = 0; at < size;) {
      const count = readSync(fd, bytes, at, size - at, at)
      if (count === 0) throw new Error(`${path} was truncated while it was read.`)
      at += count
    }
    return use(bytes, uid)
  } finally {
    memory?.resize(0)
    closeSync(fd)
  }
}
