import { open, readdir, unlink } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { cachedDataVersionTag } from 'node:v8'
import { Script } from 'node:vm'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { makeDirectoriesAsync, nullIfMissing } from '../system/files.ts'
import { withFileBytes } from './transient-file.ts'

const suffix = '.code-cache'
/** A cache file is a CRC-32C followed by V8's data. V8 does not verify that data, and may crash if it is corrupt. */
const checksumBytes = 4
/** Per directory. Each script has a file for every version of Node and set of V8 flags. */
export const cacheFilesMax = 24

/** An ASCII script whose bytecode is kept in a file between runs. No problem with that file is an error: the script is compiled instead. */
export class CachedScript {
  readonly script: Script
  state: 'disabled' | 'missing' | 'invalid' | 'loaded' | 'saved' = 'disabled'
  private readonly cachePath: string
  private readonly v8Tag = cachedDataVersionTag()

  /** A `cacheDirectory` of null disables the cache. */
  constructor(path: string, cacheDirectory: string | null) {
    const { source, checksum } = withFileBytes(path, (bytes) => ({ source: bytes.toString('latin1'), checksum: crc32c(bytes) }))
    // V8 itself compares only the length of the source, and not Node's build options. Stack traces show the path stored in the cache.
    const installation = crc32c(Buffer.from(JSON.stringify([path, process.config.variables])))
    const key = [basename(path), checksum, installation, process.version, process.platform, process.arch, this.v8Tag].join('-')
    this.cachePath = join(cacheDirectory ?? '', key + suffix)
    this.script = (cacheDirectory === null ? null : this.load(source, path)) ?? new Script(source, { filename: path })
  }

  /** Stores the functions that have been compiled so far, unless a valid cache exists. Never rejects. */
  async maybeSave(): Promise<void> {
    if (this.state !== 'missing' && this.state !== 'invalid') return
    // A cache is valid only for the V8 flags in its name.
    if (cachedDataVersionTag() !== this.v8Tag) return
    try {
      if (this.state === 'invalid') await unlink(this.cachePath).catch(nullIfMissing)
      await prepareDirectory(dirname(this.cachePath))
      await this.write()
      this.state = 'saved'
    } catch {
      // The directory is read-only or full, or another process is writing the same file.
    }
  }

  private load(source: string, filename: string): Script | null {
    try {
      const script = withFileBytes(this.cachePath, (bytes, uid) => {
        if (!isTrustedOwner(uid)) throw new Error(`${this.cachePath} belongs to another user.`)
        const cachedData = bytes.subarray(checksumBytes)
        return cachedData.length > 0 && bytes.readUInt32BE() === crc32c(cachedData) ? new Script(source, { filename, cachedData }) : null
      })
      this.state = script?.cachedDataRejected === false ? 'loaded' : 'invalid'
      return script
    } catch {
      this.state = 'missing'
      return null
    }
  }

  private async write(): Promise<void> {
    const file = await open(this.cachePath, 'wx', 0o644)
    try {
      const data = this.script.createCachedData()
      const checksum = Buffer.alloc(checksumBytes)
      checksum.writeUInt32BE(crc32c(data))
      await file.writev([checksum, data])
    } finally {
      await file.close()
    }
  }
}

/** NODE_COMPILE_CACHE may name a directory that several users share. Windows reports 0 for every file. */
function isTrustedOwner(uid: number): boolean {
  return uid === 0 || uid === process.geteuid?.()
}

/** Deletes all cache files at the limit. Those still in use are written again. */
async function prepareDirectory(directory: string): Promise<void> {
  await makeDirectoriesAsync(directory, 0o755)
  const names = (await readdir(directory)).filter((name) => name.endsWith(suffix))
  if (names.length >= cacheFilesMax) await Promise.all(names.map((name) => unlink(join(directory, name)).catch(nullIfMissing)))
}
