import type { Millis, Timestamp } from './units.ts'

/** The time limit of one `put`, including its retries. */
export const uploadMaxMs: Millis = 3_600_000
export const stallTimeoutMsDefault: Millis = 15_000
/** AWS's colder storage classes bill a smaller object as this size. */
export const storageClassBytesMin = 128 * 1024
/** AWS serves an object of these storage classes only while a temporary copy is restored. */
export const archiveClasses: ReadonlySet<string> = new Set(['GLACIER', 'DEEP_ARCHIVE'])

export interface ObjectStoreSettings {
  /** `s3://bucket/prefix` or `file:///directory`. */
  readonly url: string
  readonly stallTimeoutMs?: Millis
  /** Absent for a directory. */
  readonly s3?: S3Settings
}

export const credentialSources = ['keys', 'environment', 'profile', 'web-identity', 'container', 'instance'] as const

export interface S3Settings {
  /** Null takes the endpoint from the environment, or else uses AWS. */
  readonly endpoint: string | null
  /** Null takes the region from the environment. */
  readonly region: string | null
  /** Null selects the style by the endpoint and the bucket's name. */
  readonly isPathStyle: boolean | null
  readonly caLocation: string | null
  /** A URL, which may contain a password; `environment`; or `none`. Null leaves the choice to `NODE_USE_ENV_PROXY`. */
  readonly proxy: string | null
  /** Null leaves each of these four to the bucket. */
  readonly encryption: string | null
  readonly kmsKeyId: string | null
  readonly usesBucketKey: boolean | null
  readonly storageClass: string | null
  readonly credentials:
    | { readonly source: 'keys'; readonly accessKeyId: string; readonly secretAccessKey: string }
    | { readonly source: Exclude<(typeof credentialSources)[number], 'keys'> }
}

/**
 * A bucket, or a directory that stands in for one. Keys are relative to the configured prefix. Every call ends within the store's own time
 * limits, and rejects with StoreError. A failed write may still take effect, even later.
 */
export interface ObjectStore {
  /** Without credentials. */
  readonly url: string
  /** The object appears whole and durable, or not at all. An error of `body` is passed on. */
  put(key: string, body: Buffer | StreamedBody): Promise<{ readonly etag: Etag }>
  /** The whole object, or exactly the range. */
  get(key: string, range?: ObjectRange): Promise<Buffer>
  /**
   * One page, in key order. With `isShallow`, the keys below each further `/` appear as one entry that ends with it. Some
   * servers, such as SeaweedFS, still list such a folder after its last object is deleted.
   */
  list(prefix: string, options?: { readonly after?: string | undefined; readonly isShallow?: boolean }): Promise<ObjectPage>
  /** Missing keys are ignored. */
  delete(keys: readonly string[]): Promise<void>
  /** Fails the calls in progress. */
  close(): void
}

/**
 * Opaque. It changes when an object is written with other bytes. It may also change when the same bytes are written again or copied, and
 * it does not reveal corruption of the store's disks. Empty for a folder, and if a server lists none.
 */
export type Etag = string

export interface ObjectRange {
  readonly start: number
  readonly length: number
  /** At least `length` bytes. The result is a view of its start. The store does not write to it after the call has ended. */
  readonly into?: Buffer | undefined
  /** Cancels the download, which then rejects with the problem `unavailable`. */
  readonly signal?: AbortSignal | undefined
}

/** The records of a segment. Only such a body gets the configured storage class. */
export interface StreamedBody {
  readonly sizeBytes: number
  /** Called for each attempt, and for a checksum if the store needs one in advance. It must yield the same bytes each time. */
  chunks(): AsyncIterable<Buffer>
}

export interface ObjectPage {
  /** If the store has refused this machine's time, `modifiedAt` is converted to this machine's clock. */
  readonly objects: readonly {
    readonly key: string
    readonly sizeBytes: number
    readonly modifiedAt: Timestamp
    readonly etag: Etag
    /** Only a read shows whether such an object is available now. */
    readonly hasArchiveClass?: boolean
  }[]
  /** The `after` of the next page, or null. */
  readonly next: string | null
}

/** An `archived` object exists, but an operator must restore it from an archive tier before it can be read. */
export type StoreProblem =
  'no-object' | 'archived' | 'no-bucket' | 'access-denied' | 'bad-credentials' | 'throttled' | 'unavailable' | 'corrupt'

/**
 * - `stalled`: a file system call is overdue.
 * - `server-error`: the server has responded with a temporary error.
 * - `exists`: the bucket's policy allows new objects, but forbids replacing this one.
 */
export type StoreErrorDetail = 'stalled' | 'server-error' | 'exists'

export class StoreError extends Error {
  override readonly name = 'StoreError'
  readonly problem: StoreProblem
  readonly detail: StoreErrorDetail | undefined

  constructor(problem: StoreProblem, message: string, detail?: StoreErrorDetail) {
    super(message)
    this.problem = problem
    this.detail = detail
  }
}

/** Lists a prefix to its end. */
export async function* pagesOf(
  store: ObjectStore,
  prefix: string,
  { after, isShallow = false }: { after?: string | undefined; isShallow?: boolean } = {},
): AsyncGenerator<ObjectPage['objects']> {
  do {
    const page = await store.list(prefix, { after, isShallow })
    yield page.objects
    after = page.next ?? undefined
  } while (after !== undefined)
}

/** All keys below a prefix. A server may end a page early, so even a few keys can need several. */
export async function keysOf(store: ObjectStore, prefix: string, options: { readonly isShallow?: boolean } = {}): Promise<string[]> {
  return (await Array.fromAsync(pagesOf(store, prefix, options))).flat().map((it) => it.key)
}
