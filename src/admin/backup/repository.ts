import { chunked } from '../../base/grouped.ts'
import { messageOf } from '../../base/log-text.ts'
import { type ObjectPage, type ObjectStore, StoreError } from '../../base/object-store.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import type { PeerPorts } from '../../network/client/peer.ts'
import { type RetryDeps, RetryingStore, type RetryOptions } from '../store-retries.ts'
import { detectingUnreadable } from './damage.ts'
import {
  catalogFolder,
  catalogKey,
  type CatalogKind,
  damageMarkKey,
  isBackupId,
  objectsFolder,
  parseCatalogKey,
  runOfObject,
} from './keys.ts'
import {
  type BackupObject,
  type BackupSummary,
  decodeManifest,
  decodeReusedKeys,
  decodeSummary,
  headerEnd,
  type Keyring,
  type Manifest,
  type ManifestKind,
  sha256Of,
} from './manifest.ts'
import { PackCache } from './packs.ts'
import { RecordCipher } from './record-cipher.ts'

export interface BackupDeps extends RetryDeps {
  readonly ports: Pick<PeerPorts, 'clock' | 'entropy' | 'sha256'>
}

/** The size of each file, by kind and id, in the order of ids. */
export type Catalog = Readonly<Record<CatalogKind, ReadonlyMap<string, number>>>

export interface StoredObjects {
  /** By key. */
  readonly sizes: ReadonlyMap<string, number>
  /** The keys of the objects that `verify` has found damaged. */
  readonly marked: ReadonlySet<string>
  /** The keys with an archive storage class. Their records are not lost, so `isUsable` accepts them. */
  readonly archived: ReadonlySet<string>
}

/** A command waits as long for the store as a run waits for a broker. */
export const backupRetries: RetryOptions = { outage: { waitMsMax: 600_000, probePrefix: `${catalogFolder}probe` } }
/** Enough for a header, unless it has very many topic patterns. */
const headerBytes = 4096
/** A download can be corrupt although the object is not. */
const downloadsMax = 3
const keysPerDeletion = 1_000
const listingsAtOnce = 16
/** Hashing fewer bytes is quicker than passing them to another thread. */
const threadedHashBytesMin = 64_000

export function isMissing(error: unknown): error is AdminError {
  return hasCode(error, 'RESOURCE_NOT_FOUND')
}

export function isUnreadable(error: unknown): error is AdminError {
  return hasCode(error, 'CORRUPT_MESSAGE', 'UNSUPPORTED_VERSION', 'KAFKA_STORAGE_ERROR')
}

/** Judges by the listing, without reading the object. */
export function isUsable({ sizes, marked }: StoredObjects, { key, sizeBytes, pack }: BackupObject): boolean {
  return sizes.get(key) === (pack?.sizeBytes ?? sizeBytes) && !marked.has(key)
}

/**
 * Checked reads and writes of a backup location, with retries. A read rejects with RESOURCE_NOT_FOUND, CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR or
 * UNSUPPORTED_VERSION for a problem of the file, and with StoreError for a problem of the store. Modification times are never used.
 */
export class Repository {
  readonly url: string
  readonly deps: BackupDeps
  readonly requests: RetryingStore
  /** The key of the backup in use. Without it, reads return an encrypted object as it is stored. */
  cipher: RecordCipher | null
  /** Reads decrypt and authenticate each manifest that this passphrase opens, and each that names the key of `cipher`. */
  passphrase: string | undefined
  private readonly store: ObjectStore
  private readonly keys: Keyring = {
    open: (it) => (it.salt === this.cipher?.encryption.salt ? this.cipher : RecordCipher.open(this.passphrase, it)),
  }
  private readonly packs = new PackCache((key) => this.store.get(key))

  constructor(store: ObjectStore, deps: BackupDeps, cipher: RecordCipher | null = null) {
    this.url = store.url
    // Every command reads the catalog, so one bad sector there would fail them all. A refusal stays an error: the file is intact.
    this.store = detectingUnreadable(store, deps, ({ problem }, key) => problem === 'unavailable' && parseCatalogKey(key) !== null)
    this.deps = deps
    this.cipher = cipher
    this.requests = new RetryingStore(this.store, deps, backupRetries)
  }

  withPassphrase(passphrase: string | undefined): this {
    this.passphrase = passphrase
    return this
  }

  /** Reads the same location, but rejects an unreadable object soon instead of waiting as for an outage. */
  detectingDamage(): Repository {
    return new Repository(detectingUnreadable(this.store, this.deps), this.deps, this.cipher)
  }

  /** With an id, only the files of that run. */
  async catalog(id = ''): Promise<Catalog> {
    const catalog: Record<CatalogKind, Map<string, number>> = {
      manifest: new Map(),
      run: new Map(),
      reused: new Map(),
      checkpoint: new Map(),
      pruned: new Map(),
    }
    for await (const { key, sizeBytes } of this.list(catalogFolder + id)) {
      const file = parseCatalogKey(key)
      if (file !== null) catalog[file.kind].set(file.id, sizeBytes)
    }
    return catalog
  }

  /** The highest id of a backup, unless it is below `id`. */
  async lastBackupIdFrom(id: string): Promise<string | undefined> {
    let last: string | undefined
    for await (const { key } of this.list(catalogFolder, catalogFolder + id)) {
      const file = parseCatalogKey(key)
      if (file?.kind === 'manifest') last = file.id
    }
    return last
  }

  /** In the order in which their runs started. */
  async backupIds(): Promise<string[]> {
    return [...(await this.catalog()).manifest.keys()]
  }

  /** With `wanted`, it lists only the runs that wrote these objects, so the cost does not depend on the other backups. */
  async storedObjects(wanted?: Iterable<BackupObject>): Promise<StoredObjects> {
    const stored = { sizes: new Map<string, number>(), marked: new Set<string>(), archived: new Set<string>() }
    const folders = wanted === undefined ? [objectsFolder] : Array.from(wanted, ({ key }) => key.slice(0, key.lastIndexOf('/') + 1))
    const add = async (folder: string): Promise<void> => {
      for await (const { key, sizeBytes, hasArchiveClass } of this.list(folder)) {
        if (hasArchiveClass === true && runOfObject(key) !== null) stored.archived.add(key)
        const stem = key.slice(0, key.lastIndexOf('.'))
        if (runOfObject(key) !== null) stored.sizes.set(key, sizeBytes)
        else if (runOfObject(stem) !== null && key === damageMarkKey(stem)) stored.marked.add(stem)
      }
    }
    for (const some of chunked([...new Set(folders)], listingsAtOnce)) await Promise.all(some.map(add))
    return stored
  }

  /** Returns only the outline of an encrypted manifest whose key is missing. */
  async readManifest(id: string, kind: ManifestKind = 'manifest'): Promise<Manifest> {
    if (!isBackupId(id)) throw new AdminError('INVALID_ARGUMENT', `${id} is not a backup id. "odradek backup list" shows the ids.`)
    return this.read(catalogKey(id, kind), (bytes, name) => decodeManifest(bytes, id, name, this.keys, kind))
  }

  /** Downloads only the header. `sizeBytes` is from the catalog. */
  async readSummary(id: string, sizeBytes: number, kind: ManifestKind = 'manifest'): Promise<BackupSummary> {
    const key = catalogKey(id, kind)
    const download = async (): Promise<Buffer> => {
      const start = sizeBytes > headerBytes ? await this.store.get(key, { start: 0, length: headerBytes }) : null
      return start !== null && headerEnd(start) >= 0 ? start : this.store.get(key)
    }
    return this.read(key, (bytes, name) => decodeSummary(bytes, id, name, this.keys, kind), download)
  }

  readText(key: string): Promise<string> {
    return this.read(key, (bytes) => bytes.toString())
  }

  readReusedKeys(id: string): Promise<readonly string[]> {
    return this.read(catalogKey(id, 'reused'), (bytes, name) => decodeReusedKeys(bytes, id, name))
  }

  readObject(object: BackupObject): Promise<Buffer> {
    const { key, sizeBytes, sha256, pack } = object
    let downloads = 0
    const download = async (): Promise<Buffer> => {
      if (pack === undefined) return this.store.get(key)
      const cached = downloads++ === 0 ? await this.packs.read(object) : null
      return cached ?? this.store.get(key, { start: pack.start, length: sizeBytes })
    }
    const decode = async (bytes: Buffer, name: string): Promise<Buffer> => {
      if (bytes.length === sizeBytes && (await this.checksumOf(bytes)) === sha256) return this.decrypted(bytes, object, name)
      const problem = bytes.length === sizeBytes ? 'it does not match its checksum' : `it has ${bytes.length} bytes instead of ${sizeBytes}`
      throw new AdminError('CORRUPT_MESSAGE', `${name} is damaged: ${problem}.`)
    }
    return this.read(key, decode, download)
  }

  /** Without the CPU's SHA instructions, hashing an object takes longer than fetching and writing it, so it runs on another thread. */
  async checksumOf(bytes: Buffer): Promise<string> {
    if (bytes.length < threadedHashBytesMin) return sha256Of(bytes)
    return (await this.deps.ports.sha256?.(bytes)) ?? sha256Of(bytes)
  }

  async put(key: string, body: Parameters<ObjectStore['put']>[1]): Promise<void> {
    const put = () => this.requests.send((store) => store.put(key, body))
    await put().catch(async (error: unknown) => {
      // A bucket may allow deletions, but no replacements. Losing a run's file in between costs only progress.
      const isImmutable = runOfObject(key) !== null || parseCatalogKey(key)?.kind === 'manifest'
      if (!(error instanceof StoreError) || error.detail !== 'exists' || isImmutable) throw error
      await this.delete([key])
      await put()
    })
  }

  async delete(keys: readonly string[]): Promise<void> {
    for (const some of chunked(keys, keysPerDeletion)) await this.requests.send((store) => store.delete(some))
  }

  private decrypted(stored: Buffer, object: BackupObject, name: string): Buffer {
    const plain = this.cipher === null ? stored : this.cipher.decrypt(stored, object)
    if (plain === null) throw new AdminError('CORRUPT_MESSAGE', `${name} is damaged: it fails authentication with the backup's key.`)
    return plain
  }

  private async read<T>(
    key: string,
    decode: (bytes: Buffer, name: string) => T | Promise<T>,
    download = () => this.store.get(key),
  ): Promise<T> {
    const name = `${this.url.replace(/\/$/, '')}/${key}`
    for (let downloads = 1; ; downloads += 1) {
      try {
        return await decode(await this.requests.send(download), name)
      } catch (error) {
        const problem = error instanceof StoreError ? error.problem : null
        if (problem === 'no-object') throw new AdminError('RESOURCE_NOT_FOUND', `${name} is missing.`)
        if (problem === 'archived' && runOfObject(key) === null)
          throw new AdminError('KAFKA_STORAGE_ERROR', `${name} is unreadable. ${messageOf(error)}`)
        if (problem === 'corrupt') throw new AdminError('CORRUPT_MESSAGE', `${name} is damaged. ${messageOf(error)}`)
        if (!hasCode(error, 'CORRUPT_MESSAGE', 'UNSUPPORTED_VERSION') || downloads === downloadsMax) throw error
      }
    }
  }

  private async *list(prefix: string, from?: string): AsyncGenerator<ObjectPage['objects'][number]> {
    for (let after: string | null | undefined = from; after !== null;) {
      const options = { after }
      const page: ObjectPage = await this.requests.send((store) => store.list(prefix, options))
      yield* page.objects
      after = page.next
    }
  }
}
