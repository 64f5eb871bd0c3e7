import { constants, type X509Certificate } from 'node:crypto'
import { createSecureContext, rootCertificates, type SecureContext, type SecureContextOptions } from 'node:tls'
import { messageOf } from '../../base/log-text.ts'
import { TlsSettingError, type TlsSettings } from '../../base/tls-settings.ts'
import type { Timestamp } from '../../base/units.ts'
import { chainOf, extendedKeyUsages, leadsTo } from './certificates.ts'
import { negotiableOf } from './cipher-suites.ts'
import { type KeyEntry, loadKeystore, loadTruststore, settingOf, sourceOf } from './stores.ts'
import { trustAnchorsOf } from './trust-anchors.ts'
import { trustOptions } from './trust-options.ts'

/** The loaded form of TLS settings. It never changes; a reload creates a new one. */
export interface Credentials {
  readonly settings: TlsSettings
  /** Empty without a key store. */
  readonly entries: readonly KeyEntry[]
  /** Null without a trust store. */
  readonly trusted: readonly X509Certificate[] | null
  /** The certificates of the trust store that continue the chains of the key store. */
  readonly trustedIssuers: readonly X509Certificate[]
  readonly serverOptions: SecureContextOptions
  readonly serverContext: SecureContext
  readonly clientContext: SecureContext
}

/** @throws TlsSettingError */
export function loadCredentials(settings: TlsSettings, now: Timestamp): Credentials {
  return createCredentials(settings, { entries: loadEntries(settings, now), trusted: loadTrusted(settings) }, now)
}

/** @throws TlsSettingError */
export function loadEntries({ keystore, keyPassword }: TlsSettings, now: Timestamp): Credentials['entries'] {
  return keystore === null ? [] : loadKeystore(keystore, keyPassword, now)
}

/** @throws TlsSettingError */
export function loadTrusted({ truststore }: TlsSettings): Credentials['trusted'] {
  return truststore === null ? null : loadTruststore(truststore)
}

/** Unlike those of the trust store, `extraAnchors` keep their key usage and expiry. @throws TlsSettingError */
export function createCredentials(
  settings: TlsSettings,
  { entries, trusted }: Pick<Credentials, 'entries' | 'trusted'>,
  now: Timestamp,
  extraAnchors: readonly X509Certificate[] = [],
): Credentials {
  const { keystore } = settings
  const trustedIssuers = entries.flatMap((it) => chainOf(it.chain.at(-1) ?? it.certificate, trusted ?? []).slice(1))
  const ownIssuers = settings.trustsOwnIssuers === true ? entries.flatMap((it) => it.chain.slice(1)) : []
  const anchors = [...trustAnchorsOf(trusted ?? [], now), ...[...ownIssuers, ...extraAnchors].map(String)]
  const shared = {
    ...negotiableOf(settings),
    ...trustOptions(anchors.length === 0 ? undefined : [...(trusted === null ? rootCertificates : []), ...anchors]),
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
  }
  const serverOptions = { ...shared, ...identityOf(entries, trusted, 'server'), honorCipherOrder: true }
  try {
    // Without a session id context, OpenSSL fails to resume a session that has a client certificate.
    const serverContext = createSecureContext({ ...serverOptions, sessionIdContext: 'odradek' })
    const clientContext = createSecureContext({ ...shared, ...identityOf(entries, trusted, 'client') })
    return { settings, entries, trusted, trustedIssuers, serverOptions, serverContext, clientContext }
  } catch (error) {
    const setting = keystore === null ? settings.cipherSuites : settingOf(keystore)
    throw new TlsSettingError(
      setting,
      `${keystore === null ? 'is' : `${sourceOf(keystore)} is`} rejected by OpenSSL (${messageOf(error)}); replace it`,
    )
  }
}

export function hasSameKeys(a: Pick<Credentials, 'entries'>, b: Pick<Credentials, 'entries'>): boolean {
  return fingerprintsOf(a.entries.flatMap((it) => it.chain)) === fingerprintsOf(b.entries.flatMap((it) => it.chain))
}

export function hasSameTrust(a: Pick<Credentials, 'trusted'>, b: Pick<Credentials, 'trusted'>): boolean {
  return fingerprintsOf(a.trusted ?? []) === fingerprintsOf(b.trusted ?? [])
}

function fingerprintsOf(certificates: readonly X509Certificate[]): string {
  return certificates.map((it) => it.fingerprint256).join()
}

/** OpenSSL holds one certificate for each key type. The best one allows this side's use and is issued by a trusted CA. */
function identityOf(
  entries: readonly KeyEntry[],
  trusted: readonly X509Certificate[] | null,
  side: keyof typeof extendedKeyUsages,
): Pick<SecureContextOptions, 'cert' | 'key'> {
  const rank = ({ certificate, chain }: KeyEntry): number => {
    const usages: readonly string[] | undefined = certificate.keyUsage
    return ((usages?.includes(extendedKeyUsages[side]) ?? true) ? 2 : 0) + (leadsTo(chain, trusted ?? []) ? 1 : 0)
  }
  const bestRank = Math.max(...entries.map(rank))
  const best = entries.filter((it) => rank(it) === bestRank)
  const chosen = best.filter((entry) => best.find((it) => it.key.asymmetricKeyType === entry.key.asymmetricKeyType) === entry)
  if (chosen.length === 0) return {}
  return {
    cert: chosen.map((it) => it.chain.map(String).join('')),
    key: chosen.map((it) => it.key.export({ type: 'pkcs8', format: 'pem' })),
  }
}
