import { getCiphers } from 'node:tls'
import { type TlsProtocol, TlsSettingError, type TlsSettings } from '../../base/tls-settings.ts'

export interface Negotiable {
  readonly minVersion: TlsProtocol
  readonly maxVersion: TlsProtocol
  /** In OpenSSL's syntax. Absent for the defaults of Node.js. */
  readonly ciphers?: string
}

const tls12Name = /^(?:TLS|SSL)_(\w+)_WITH_(\w+)$/
/** Names that Java knows, but that select nothing here: a signalling value, finite-field DHE, and suites that Java disables too. */
const ignoredName = /^TLS_EMPTY_RENEGOTIATION_INFO_SCSV$|^TLS_(?:ECDH|DHE)_|_anon_|_(?:3DES|DES|DES40|RC4|NULL)_/

/** As in Java, a protocol version is off if `ssl.cipher.suites` lists none of its suites. @throws TlsSettingError */
export function negotiableOf({ protocols, cipherSuites }: Pick<TlsSettings, 'protocols' | 'cipherSuites'>): Negotiable {
  const available = new Set(getCiphers())
  const suites = cipherSuites.value
    .filter((name) => !ignoredName.test(name))
    .map((name) => {
      const suite = suiteOf(name)
      if (name.startsWith('TLS_') && available.has(suite.name.toLowerCase())) return suite
      const shown = cipherSuites.isHidden === true ? `item ${cipherSuites.value.indexOf(name) + 1}` : name
      throw new TlsSettingError(cipherSuites, `${shown} is not a supported cipher suite; use Java's names, such as TLS_AES_256_GCM_SHA384`)
    })
  const isDefault = cipherSuites.value.length === 0
  const versions = protocols.filter((version) => isDefault || suites.some((it) => it.version === version)).sort()
  const [minVersion] = versions
  if (minVersion === undefined)
    throw new TlsSettingError(cipherSuites, `lists no usable cipher suite for ${protocols.join(' or ')}; add one`)
  return { minVersion, maxVersion: versions.at(-1) ?? minVersion, ...(isDefault ? {} : { ciphers: suites.map((it) => it.name).join(':') }) }
}

/** Converts a standard name to OpenSSL's. They differ only before TLS 1.3. */
function suiteOf(name: string): { readonly name: string; readonly version: TlsProtocol } {
  const [, exchange, cipher] = tls12Name.exec(name) ?? []
  if (exchange === undefined || cipher === undefined) return { name, version: 'TLSv1.3' }
  const short = cipher.replace('AES_', 'AES').replace('_CBC', '').replace('POLY1305_SHA256', 'POLY1305')
  return { name: (exchange === 'RSA' ? short : `${exchange}_${short}`).replaceAll('_', '-'), version: 'TLSv1.2' }
}
