import { type S3Settings, StoreError } from '../../base/object-store.ts'
import type { Environment } from '../../config/environment.ts'

export interface S3Address {
  readonly bucket: string
  /** Empty, or ends with a slash. */
  readonly prefix: string
  readonly region: string
  /** The HTTP URL of the bucket, without a final slash. */
  readonly bucketUrl: string
}

/** Throws StoreError if an endpoint variable is invalid. */
export function s3AddressOf(url: string, settings: S3Settings, environment: Environment): S3Address {
  const [bucket = '', ...folders] = url.replace(/^s3:\/\/|\/$/g, '').split('/')
  const region = settings.region || regionOf(environment) || 'us-east-1'
  const endpoint = settings.endpoint ?? endpointOf('S3', environment)
  const origin = endpoint?.replace(/\/$/, '') ?? `https://${awsHost('s3', region)}`
  // AWS's wildcard certificate does not match a bucket name with a dot.
  const isPathStyle = settings.isPathStyle ?? (endpoint !== null || /[^a-z\d-]/.test(bucket))
  const bucketUrl = isPathStyle ? `${origin}/${bucket}` : origin.replace('//', `//${bucket}.`)
  return { bucket, prefix: folders.map((it) => `${it}/`).join(''), region, bucketUrl }
}

/** STS is called in the region where the process runs, because a private network often reaches no other. */
export function stsUrlOf(bucketRegion: string, environment: Environment): URL {
  return new URL(endpointOf('STS', environment) ?? `https://${awsHost('sts', regionOf(environment) || bucketRegion)}`)
}

function regionOf(environment: Environment): string | undefined {
  return environment['AWS_REGION']?.trim() || environment['AWS_DEFAULT_REGION']?.trim()
}

/** The error does not quote the value, which may contain a password. */
function endpointOf(service: 'S3' | 'STS', environment: Environment): string | null {
  if (environment['AWS_IGNORE_CONFIGURED_ENDPOINT_URLS']?.trim().toLowerCase() === 'true') return null
  for (const name of [`AWS_ENDPOINT_URL_${service}`, 'AWS_ENDPOINT_URL']) {
    const url = environment[name]?.trim()
    if (!url) continue
    if (/^https?:\/\/[^@?#]+$/.test(url) && URL.canParse(url)) return url
    throw new StoreError('no-bucket', `${name} must be https://host[:port] or http://host[:port], without credentials`)
  }
  return null
}

function awsHost(service: string, region: string): string {
  return `${service}.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`
}
