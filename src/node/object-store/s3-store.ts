import { createHash } from 'node:crypto'
import type * as Sdk from '@aws-sdk/client-s3'
import {
  archiveClasses,
  type Etag,
  type ObjectPage,
  type ObjectRange,
  type ObjectStore,
  type ObjectStoreSettings,
  type S3Settings,
  storageClassBytesMin,
  StoreError,
  type StreamedBody,
} from '../../base/object-store.ts'
import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { s3Sdk } from './aws-sdk.ts'
import { slicesOf, wholeObjectBytesMax } from './body.ts'
import { S3Client, type S3Deps, type S3Request, type S3Response } from './s3-client.ts'

type UploadOptions = Omit<Sdk.PutObjectCommandInput, 'Bucket' | 'Key'>
type Stored = S3Response<Pick<Sdk.PutObjectOutput, 'ETag' | 'ServerSideEncryption'>>

const keysPerDeleteMax = 1_000
/** A versioned bucket returns empty pages while it skips delete markers, and Object Lock may keep millions of those. */
const emptyPagesMsMax: Millis = 3_600_000

/** A prefix in a bucket of S3, or of a compatible server. */
export class S3Store implements ObjectStore {
  readonly url: string
  private readonly client: S3Client
  private readonly clock: Clock
  private readonly settings: S3Settings
  /** Whether the ETag of the latest streamed upload was its MD5. */
  private isEtagMd5 = true
  private readonly isForBackups: boolean
  /** The bucket's policy has demanded `If-None-Match`. */
  private needsCondition = false

  constructor(settings: Required<ObjectStoreSettings>, deps: S3Deps, { isForBackups = false } = {}) {
    this.isForBackups = isForBackups
    this.url = settings.url
    this.client = new S3Client(settings, deps)
    this.settings = settings.s3
    this.clock = deps.clock
  }

  /** Reads the body twice, because the checksum is a header. Object Lock requires it, and it keeps a damaged upload from being stored. */
  async put(key: string, body: Buffer | StreamedBody): Promise<{ etag: Etag }> {
    const request: S3Request = { action: 'PutObject', key, body, startedAt: this.clock.mono(), mayBeSlow: this.isForBackups }
    const md5 = await this.md5Of(request, body)
    const content = Buffer.isBuffer(body) ? { Body: body } : { ContentLength: body.sizeBytes }
    const options = { ...content, ContentMD5: md5.toString('base64'), ...storageOptionsOf(this.settings, body) }
    // A server may ignore the checksum, so an unexpected ETag repeats a segment's upload once.
    for (let mayRepeat = this.isEtagMd5 && !Buffer.isBuffer(body); ; mayRepeat = false) {
      const { output } = await (this.isForBackups ? this.putUnderPolicy(key, request, options, md5) : this.upload(request, options))
      if (output.ETag === undefined) throw this.client.errorOf(request, 'unavailable', 'the response has no ETag, so it is not from S3')
      const etag = etagOf(output.ETag)
      const isMd5 = etag.toLowerCase() === md5.toString('hex')
      const usesKms = output.ServerSideEncryption?.startsWith('aws:kms') === true
      if (!isMd5 && !usesKms && mayRepeat) continue
      if (!Buffer.isBuffer(body)) this.isEtagMd5 = isMd5
      return { etag }
    }
  }

  async get(key: string, range?: ObjectRange): Promise<Buffer> {
    const request = this.getRequest(key, range?.length)
    if (range === undefined) return (await this.download(request)).body
    const { start, length, into, signal } = range
    if (length === 0) return Buffer.alloc(0)
    const { output, body } = await this.download({ ...request, into, signal }, { Range: `bytes=${start}-${start + length - 1}` })
    const [, first = 0, size = output.ContentLength] = /^bytes (\d+)-\d+\/(.+)$/.exec(output.ContentRange ?? '') ?? []
    if (Number(first) === start && body.length === length) return body
    if (Number(first) === start && Number(size) < start + length)
      throw this.client.errorOf(request, 'corrupt', `the object is shorter than ${start + length} bytes`)
    throw this.client.errorOf(request, 'unavailable', 'the server did not return the requested range')
  }

  async list(prefix: string, { after = '', isShallow = false }: Parameters<ObjectStore['list']>[1] = {}): Promise<ObjectPage> {
    const root = this.client.location.prefix
    const request: S3Request = { action: 'ListBucket' }
    const query = { Prefix: root + prefix, ...(isShallow && { Delimiter: '/' }) }
    // Some servers refuse a start outside the prefix.
    if (after > prefix && !after.startsWith(prefix)) return { objects: [], next: null }
    let position: { StartAfter?: string; ContinuationToken?: string } = after > prefix ? { StartAfter: root + after } : {}
    const deadline = this.clock.mono() + emptyPagesMsMax
    while (this.clock.mono() < deadline) {
      const { output, body } = await this.client.send(
        request,
        ({ Bucket }) => new (s3Sdk().ListObjectsV2Command)({ Bucket, ...query, ...position }),
      )
      // The SDK reads any other document as an empty bucket.
      if (!body.includes('</ListBucketResult>')) throw this.client.errorOf(request, 'unavailable', 'the response is not a complete listing')
      const objects = entriesOf(output, root, this.client.clockOffsetMs).filter(({ key }) => key > after)
      if (output.IsTruncated !== true) return { objects, next: null }
      const last = objects.at(-1)
      if (last !== undefined) return { objects, next: last.key }
      const token = output.NextContinuationToken ?? ''
      if (token === '' || token === position.ContinuationToken)
        throw this.client.errorOf(request, 'unavailable', 'the listing does not advance')
      position = { ContinuationToken: token }
    }
    throw this.client.errorOf(
      request,
      'unavailable',
      `the listing of ${prefix} has too many empty pages. Add a lifecycle rule for delete markers`,
    )
  }

  async delete(keys: readonly string[]): Promise<void> {
    for (let at = 0; at < keys.length; at += keysPerDeleteMax) {
      const batch = keys.slice(at, at + keysPerDeleteMax)
      if (await this.deleteBatch(batch)) continue
      for (const key of batch)
        await this.client.send(
          { action: 'DeleteObject', key, acceptedStatuses: [404] },
          (target) => new (s3Sdk().DeleteObjectCommand)(target),
        )
    }
  }

  close(): void {
    this.client.close()
  }

  private getRequest(key: string, responseBytesMax = wholeObjectBytesMax): S3Request {
    return { action: 'GetObject', key, responseBytesMax, mayBeSlow: this.isForBackups }
  }

  /** The bytes are in the response's `body`, where the transport has put them without a further copy. */
  private download(request: S3Request, options: { Range?: string } = {}): Promise<S3Response<Sdk.GetObjectOutput>> {
    return this.client.send(request, (target) => new (s3Sdk().GetObjectCommand)({ ...target, ...options }))
  }

  private upload(request: S3Request, options: UploadOptions): Promise<Stored> {
    return this.client.send(request, (target) => new (s3Sdk().PutObjectCommand)({ ...target, ...options }))
  }

  /** Some servers refuse `If-None-Match`, so it is sent only after a write without it was denied. */
  private async putUnderPolicy(key: string, request: S3Request, options: UploadOptions, md5: Buffer): Promise<Stored> {
    const sendPlain = (): Promise<Stored | StoreError> =>
      this.upload(request, options).catch((error: unknown) => {
        if (error instanceof StoreError && error.problem === 'access-denied') return error
        throw error
      })
    const first = this.needsCondition ? null : await sendPlain()
    if (first !== null && !(first instanceof StoreError)) return first
    const acceptedStatuses = first === null ? [412] : [412, 400, 501]
    const reply = await this.upload({ ...request, acceptedStatuses }, { ...options, IfNoneMatch: '*' })
    if (first !== null && reply.status >= 300 && reply.status !== 412) throw first
    this.needsCondition = true
    if (reply.status !== 412) return reply
    // An attempt whose response was lost may have stored the object.
    const existing = await this.download(this.getRequest(key))
    if (md5.equals(await this.md5Of(request, existing.body))) return existing
    // The policy may exempt this key.
    const last = first ?? (await sendPlain())
    if (!(last instanceof StoreError)) return last
    throw this.client.errorOf(request, 'access-denied', "the object exists, and the bucket's policy forbids replacing it", 'exists')
  }

  private async md5Of(request: S3Request, body: Buffer | StreamedBody): Promise<Buffer> {
    const hash = createHash('md5')
    for await (const slice of slicesOf(body)) {
      if (this.client.isClosed) throw this.client.errorOf(request, 'unavailable', 'the store is closed')
      hash.update(slice)
    }
    return hash.digest()
  }

  /** Returns false if the server does not support DeleteObjects, or a proxy refuses its size. */
  private async deleteBatch(keys: readonly string[]): Promise<boolean> {
    const request: S3Request = { action: 'DeleteObject', acceptedStatuses: [400, 405, 413, 501] }
    const Delete = { Quiet: true, Objects: keys.map((key) => ({ Key: this.client.location.prefix + key })) }
    const { status, output, body } = await this.client.send(request, ({ Bucket }) => new (s3Sdk().DeleteObjectsCommand)({ Bucket, Delete }))
    if (status >= 300) return false
    // The SDK reads any other document as a success.
    if (!body.includes('<DeleteResult')) throw this.client.errorOf(request, 'unavailable', 'the response does not confirm the deletion')
    const failed = output.Errors?.find((it) => it.Code !== 'NoSuchKey')
    if (failed !== undefined) throw await this.client.entryErrorOf(request, failed)
    return true
  }
}

/** Manifests, indexes and markers are small or read often, so they stay in the bucket's default class. */
function storageOptionsOf(settings: S3Settings, body: Buffer | StreamedBody): UploadOptions {
  const { encryption, kmsKeyId, usesBucketKey, storageClass } = settings
  const isLargeSegment = !Buffer.isBuffer(body) && body.sizeBytes >= storageClassBytesMin
  return {
    ServerSideEncryption: (encryption ?? undefined) as Sdk.ServerSideEncryption | undefined,
    SSEKMSKeyId: kmsKeyId ?? undefined,
    BucketKeyEnabled: usesBucketKey ?? undefined,
    // Compatible servers have classes that the SDK's type lacks.
    StorageClass: isLargeSegment ? ((storageClass ?? undefined) as Sdk.StorageClass | undefined) : undefined,
  }
}

/** Servers differ in where they quote an ETag. */
function etagOf(text: string): Etag {
  return text.replaceAll('"', '')
}

function entriesOf(
  { Contents = [], CommonPrefixes = [] }: Sdk.ListObjectsV2Output,
  root: string,
  clockOffsetMs: Millis,
): ObjectPage['objects'] {
  // The copy keeps a cached string from retaining the parser's pieces of the document.
  const copyOf = (text: string): string => Buffer.from(text).toString()
  const objects = Contents.map(({ Key = '', Size = 0, LastModified, ETag = '', StorageClass = '' }) => ({
    key: copyOf(Key.slice(root.length)),
    sizeBytes: Size,
    modifiedAt: Number(LastModified) - clockOffsetMs,
    etag: copyOf(etagOf(ETag)),
    ...(archiveClasses.has(StorageClass) && { hasArchiveClass: true }),
  }))
  const folders = CommonPrefixes.map(({ Prefix = '' }) => ({
    key: copyOf(Prefix.slice(root.length)),
    sizeBytes: 0,
    modifiedAt: 0,
    etag: '',
  }))
  return [...objects, ...folders].sort((a, b) => (a.key < b.key ? -1 : 1))
}
