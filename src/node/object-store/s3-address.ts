import type { S3Settings } from '../../base/object-store.ts'
import type { Environment } from '../../config/environment.ts'

export interface S3Address {
  readonly bucket: string
  /** Empty, or ends with a slash. */
  readonly prefix: string
  readonly region: string
  /** The HTTP URL of the bucket, without a final slash. */
  readonly bucketUrl: string
}

export function s3AddressOf(url: string, settings: S3Settings, environment: Environment): S3Address {
  const [bucket = '', ...folders] = url.replace(/^s3:\/\/|\/$/g, '').split('/')
  const region = settings.region || environment['AWS_REGION']?.trim() || environment['AWS_DEFAULT_REGION']?.trim() || 'us-east-1'
  const origin = settings.endpoint?.replace(/\/$/, '') ?? `https://${awsHost('s3', region)}`
  // AWS's wildcard certificate does not match a bucket name with a dot.
  const isPathStyle = settings.isPathStyle ?? (settings.endpoint !== null || /[^a-z\d-]/.test(bucket))
  const bucketUrl = isPathStyle ? `${origin}/${bucket}` : origin.replace('//', `//${bucket}.`)
  return { bucket, prefix: folders.map((it) => `${it}/`).join(''), region, bucketUrl }
}

export function awsHost(service: string, region: string): string {
  return `${service}.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`
}
