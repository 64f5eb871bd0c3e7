import type { StoreErrorDetail, StoreProblem } from '../../base/object-store.ts'
import type { NetworkError } from '../../base/ports.ts'
import { objectStoreKeys as keys } from '../../config/tables/object-store.ts'
import type { S3Address } from './s3-address.ts'

/** The IAM permission that a request needs. */
export type S3Action = 'PutObject' | 'GetObject' | 'ListBucket' | 'DeleteObject'

export interface Failure {
  readonly problem: StoreProblem
  readonly reason: string
  readonly isRetriable: boolean
  readonly needsNewCredentials?: boolean
  readonly detail?: StoreErrorDetail
  readonly isTimeout?: boolean
}

/** An error response, as the SDK has parsed it. A missing text is empty. */
export interface ServiceError {
  /** Undefined if the error is not about a response. */
  readonly status: number | undefined
  readonly code: string
  readonly message: string
  readonly region: string
  readonly archiveTier: string
}

interface SdkError {
  readonly $metadata?: { readonly httpStatusCode?: number }
  readonly $response?: { readonly headers: Readonly<Record<string, string>> }
  readonly [element: string]: unknown
}

const credentialCodes = new Set(['InvalidAccessKeyId', 'ExpiredToken', 'InvalidToken', 'InvalidTokenId', 'TokenRefreshRequired'])
const transientCodes = new Set([
  'RequestTimeout',
  'InternalError',
  'BadDigest',
  'IncompleteBody',
  'XAmzContentSHA256Mismatch',
  'OperationAborted',
  'ConditionalRequestConflict',
])

/** `error` is an exception of the SDK, or an entry of the errors of DeleteObjects. */
export function serviceErrorOf(error: unknown): ServiceError {
  const { $metadata, $response, ...elements } = error as SdkError
  const textOf = (value: unknown): string => (typeof value === 'string' ? value.slice(0, 400).replace(/\p{Cc}/gu, ' ') : '')
  const code = textOf(elements['Code'])
  const message = textOf(error instanceof Error ? error.message : elements['Message'])
  return {
    status: $metadata?.httpStatusCode,
    code,
    // Without a code, the text is a complaint of the SDK's parser, which explains only a response with a success status.
    message: (code === '' && $metadata?.httpStatusCode !== 200) || message === 'UnknownError' ? '' : message,
    region: textOf(elements['Region'] || $response?.headers['x-amz-bucket-region']),
    archiveTier: textOf(elements['AccessTier'] || elements['StorageClass']),
  }
}

/** Explains an error response. A bare 404 may come from a proxy, so only `NoSuchKey` proves that an object is missing. */
export function failureOf(error: ServiceError, status: number, action: S3Action, address: S3Address): Failure {
  const { code } = error
  const region = error.region || address.region
  const failure = (problem: StoreProblem, text: string, isRetriable = false): Failure => {
    return { problem, reason: `${text.replace(/\.$/, '')} (${code || `HTTP ${status}`})`, isRetriable }
  }
  if (code === 'NoSuchKey') return failure('no-object', 'the object does not exist')
  if (code === 'InvalidObjectState') {
    const tier = error.archiveTier || 'an archive tier'
    return failure('archived', `the object is archived in ${tier}. Restore it, and exclude the prefix from the bucket's archiving rules`)
  }
  if (code === 'NoSuchBucket')
    return failure('no-bucket', `the bucket ${address.bucket} does not exist. Create it, or correct ${keys.url.name}`)
  if (region !== address.region && (status === 301 || status === 307 || /Malformed|Region|Location/.test(code)))
    return failure('no-bucket', `the bucket is not in the region ${address.region}. Set ${keys.region.name}=${region}`)
  if (credentialCodes.has(code))
    return { ...failure('bad-credentials', 'the access key is unknown or has expired', true), needsNewCredentials: true }
  if (code === 'SignatureDoesNotMatch') return failure('bad-credentials', 'the secret access key is wrong, or a proxy changes the requests')
  if (code === 'RequestTimeTooSkewed') return failure('bad-credentials', "this machine's clock differs too much from the server's", true)
  const message = error.message || 'the response has no S3 error message'
  if (/^SlowDown|Throttl|^RequestLimitExceeded/.test(code) || status === 429)
    return failure('throttled', 'the server is throttling requests', true)
  if (code === 'AccessDenied' || status === 403) return failure('access-denied', `${denialOf(action, code, message)}: ${message}`)
  if (code === 'InvalidStorageClass')
    return failure('unavailable', `the server lacks this storage class. Correct ${keys.storageClass.name}`)
  if (status === 416) return failure('corrupt', 'the object is shorter than expected')
  const isRetriable = (status >= 500 && status !== 501) || status === 408 || transientCodes.has(code)
  // A proxy responds to a wrong address with a bare 502 or 503.
  return { ...failure('unavailable', message, isRetriable), ...(isRetriable && code !== '' && { detail: 'server-error' }) }
}

function denialOf(action: S3Action, code: string, message: string): string {
  if (code === '') return 'a proxy or the server refused the request'
  if (/\bkms\b/i.test(`${code} ${message}`)) return 'this needs an enabled KMS key, and the permissions kms:GenerateDataKey and kms:Decrypt'
  const policy = action === 'PutObject' ? `, and ${keys.encryption.name} if a policy requires encryption` : ''
  return `this needs the permission s3:${action}${policy}`
}

export function networkFailureOf({ code, message }: NetworkError, { bucketUrl }: S3Address): Failure {
  const isCertificate = /CERT|LEAF_SIGNATURE/.test(code)
  const reason = `${bucketUrl}: ${message}${isCertificate ? `. Check the server's certificate and ${keys.caLocation.name}` : ''}`
  return {
    problem: 'unavailable',
    reason,
    isRetriable: !isCertificate && code !== 'EMSGSIZE' && code !== 'EINVAL',
    isTimeout: code === 'ETIMEDOUT',
  }
}
