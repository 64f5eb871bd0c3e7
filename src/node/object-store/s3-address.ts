import { type S3Settings, StoreError } from '../../base/object-store.ts'
import type { Environment } from '../../config/environment.ts'
import type { ProfileDefaults } from './aws-profile.ts'

export interface S3Location {
  readonly bucket: string
  /** Empty, or ends with a slash. */
  readonly prefix: string
}

export interface S3Address extends S3Location {
  readonly region: string
  /** The HTTP URL of the bucket, without a final slash. */
  readonly bucketUrl: string
}

export function s3LocationOf(url: string): S3Location {
  const [bucket = '', ...folders] = url.replace(/^s3:\/\/|\/$/g, '').split('/')
  return { bucket, prefix: folders.map((it) => `${it}/`).join('') }
}

/** A setting outranks a variable, and a variable outranks the profile. Throws StoreError if they give no valid URL. */
export function s3AddressOf(url: string, settings: S3Settings, environment: Environment, profile: ProfileDefaults = {}): S3Address {
  const { bucket, prefix } = s3LocationOf(url)
  const region = settings.region || regionOf(environment) || profile.region || 'us-east-1'
  const endpoint = settings.endpoint ?? endpointOf('S3', environment, profile.endpoint)
  const origin = endpoint?.replace(/\/$/, '') ?? `https://${awsHost('s3', region)}`
  // AWS's wildcard certificate does not match a bucket name with a dot.
  const isPathStyle = settings.isPathStyle ?? (endpoint !== null || /[^a-z\d-]/.test(bucket))
  const bucketUrl = isPathStyle ? `${origin}/${bucket}` : origin.replace('//', `//${bucket}.`)
  if (!URL.canParse(bucketUrl)) throw new StoreError('no-bucket', `${bucketUrl} is not a URL. Check the region and the path style.`)
  return { bucket, prefix, region, bucketUrl }
}

/** STS is called in the region where the process runs, because a private network often reaches no other. */
export function stsRegionOf(bucketRegion: string | null, environment: Environment): string {
  return regionOf(environment) || bucketRegion || 'us-east-1'
}

export function stsUrlOf(bucketRegion: string | null, environment: Environment): URL {
  return new URL(endpointOf('STS', environment) ?? `https://${awsHost('sts', stsRegionOf(bucketRegion, environment))}`)
}

function regionOf(environment: Environment): string | undefined {
  return environment['AWS_REGION']?.trim() || environment['AWS_DEFAULT_REGION']?.trim()
}

/** The error does not quote the value, which may contain a password. */
function endpointOf(service: 'S3' | 'STS', environment: Environment, profileEndpoint?: string): string | null {
  if (environment['AWS_IGNORE_CONFIGURED_ENDPOINT_URLS']?.trim().toLowerCase() === 'true') return null
  const variables = [`AWS_ENDPOINT_URL_${service}`, 'AWS_ENDPOINT_URL'].map((name) => [name, environment[name]?.trim()] as const)
  for (const [name, url] of [...variables, ["The profile's endpoint_url", profileEndpoint]]) {
    if (!url) continue
    if (/^https?:\/\/[^@?#]+$/.test(url) && URL.canParse(url)) return url
    throw new StoreError('no-bucket', `${name} must be https://host[:port] or http://host[:port], without credentials`)
  }
  return null
}

function awsHost(service: string, region: string): string {
  return `${service}.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`
}
