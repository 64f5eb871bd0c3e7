// The profile of AWS's shared files, ~/.aws/config and ~/.aws/credentials. The SDK finds the files through `process.env`.
import type * as Config from '@smithy/core/config'
import { lazyPackage } from '../../base/lazy-package.ts'
import type { S3Settings } from '../../base/object-store.ts'
import type { Environment } from '../../config/environment.ts'

const config = lazyPackage<typeof Config>('@smithy/core/config')

export interface ProfileDefaults {
  readonly region?: string | undefined
  readonly endpoint?: string | undefined
}

/** Null if the credentials have another source; the files are then never read. Keys in the environment outrank `AWS_PROFILE`. */
export function profileNameOf({ source }: S3Settings['credentials'], environment: Environment): string | null {
  const name = environment['AWS_PROFILE']?.trim() || null
  if (source === 'profile') return name ?? 'default'
  return source === 'environment' && !environment['AWS_ACCESS_KEY_ID']?.trim() ? name : null
}

export async function readProfileDefaults(name: string): Promise<ProfileDefaults> {
  const sections = await config().parseKnownFiles({ ignoreCache: true })
  const { region, services, endpoint_url: endpoint, ignore_configured_endpoint_urls: isIgnored } = sections[name] ?? {}
  return isIgnored === 'true' ? { region } : { region, endpoint: sections[`services.${services}`]?.['s3.endpoint_url'] ?? endpoint }
}
