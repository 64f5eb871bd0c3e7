import type { Timestamp } from './units.ts'

/** A value with the name of the configuration key that it comes from, for error messages. */
export interface Setting<T> {
  readonly name: string
  readonly value: T
  /** Messages must not quote the value. */
  readonly isHidden?: boolean
}

export type TlsProtocol = 'TLSv1.2' | 'TLSv1.3'

export type ClientAuth = 'none' | 'requested' | 'required'

export type StoreType = 'JKS' | 'PKCS12' | 'PEM'

export interface StoreFile {
  readonly kind: 'file'
  readonly type: Setting<StoreType>
  readonly location: Setting<string>
  readonly password: Setting<string | null>
}

/** PEM text in the configuration itself. */
export interface InlineStore {
  readonly kind: 'inline'
  readonly certificates: Setting<string>
  /** Null in a trust store. */
  readonly key: Setting<string> | null
}

/** The `ssl.*` settings of a listener or a client. They are plain data, so they can be sent to another thread. */
export interface TlsSettings {
  /** The subject of log lines, such as `listener INTERNAL`. */
  readonly owner: string
  /** Null: present no certificate. */
  readonly keystore: StoreFile | InlineStore | null
  /** If null, the key is decrypted with the password of the key store. */
  readonly keyPassword: Setting<string | null>
  /** Null: trust the CA certificates of Node.js. */
  readonly truststore: StoreFile | InlineStore | null
  readonly protocols: readonly TlsProtocol[]
  /** Java's names. Empty selects the defaults. */
  readonly cipherSuites: Setting<readonly string[]>
  /** For accepted connections. */
  readonly clientAuth: ClientAuth
  /** For outgoing connections: the server's certificate must match the host that was dialled. */
  readonly checksHostName: boolean
  /** The CA certificates in the key store are trusted too. */
  readonly trustsOwnIssuers?: boolean
}

/** For settings from a credentials file, in which any value may be a misplaced secret. */
export function withHiddenValues(settings: TlsSettings): TlsSettings {
  const hidden = (store: TlsSettings['keystore']) =>
    store?.kind === 'file' ? { ...store, location: { ...store.location, isHidden: true } } : store
  const { keystore, truststore, cipherSuites } = settings
  return { ...settings, keystore: hidden(keystore), truststore: hidden(truststore), cipherSuites: { ...cipherSuites, isHidden: true } }
}

/** A certificate that a node presents, or one of its issuers. */
export interface CertificateStatus {
  /** As in `TlsSettings`. */
  readonly owner: string
  readonly subject: string
  /** The certificate is an issuer from the trust store, and not part of the key store. */
  readonly isTrustAnchor: boolean
  readonly expiresAt: Timestamp
  /** The certificate expires soon or has expired. */
  readonly needsRenewal: boolean
  readonly isExpired: boolean
}

export interface CertificateSummary {
  readonly subject: string
  readonly issuer: string
  /** SHA-256, as `openssl x509 -fingerprint -sha256` prints it. */
  readonly fingerprint: string
  readonly expiresAt: Timestamp
}

/** The stores that one listener or client uses for new connections. */
export interface StoreDescription {
  /** As in `TlsSettings`. */
  readonly owner: string
  /** The first certificate of each chain in the key store. */
  readonly certificates: readonly CertificateSummary[]
  /** Empty without a trust store. */
  readonly trusted: readonly CertificateSummary[]
  /** Why a change was last refused, even if a later one was adopted. Null if none was refused since the start. */
  readonly lastFailure: string | null
  readonly lastFailureAt: Timestamp
}

/** The restrictions on a dynamic change of TLS settings. */
export interface TlsChangeRules {
  readonly allowsDnChanges: boolean
  readonly allowsSanChanges: boolean
}

/** A server whose stores must keep working with this node's. */
export interface TlsPeer {
  /** Such as `node 2`. */
  readonly name: string
  readonly host: string
  readonly port: number
  /** A broker that connects to this node's controller listener. The address is that of one of the broker's own listeners. */
  readonly isControllerClient: boolean
}

/** What depends on one set of stores. It decides which mistakes would cut the node off. */
export interface TlsUse {
  /** This node binds the listener. */
  readonly accepts: boolean
  /** `itself` includes other nodes. `future-nodes`: the configuration names no other node, but one may join. */
  readonly connectsTo: 'nobody' | 'future-nodes' | 'nodes' | 'itself' | 'zookeeper'
  readonly isControllerListener: boolean
  /** The node's requests come before the ACLs are loaded. */
  readonly needsSuperUser: boolean
  /** The names by which others reach this node's listener. */
  readonly hosts: readonly string[]
  /** Null if certificates do not determine principals. `name` is null if no mapping rule matches the subject. */
  readonly principalOf:
    ((subject: string) => { readonly name: string | null; readonly rights: 'no-authorizer' | 'super-user' | 'acls' | 'none' }) | null
  peers(): readonly TlsPeer[]
}

export interface StoreProblem {
  /** As in `TlsSettings`. */
  readonly owner: string
  /** True: a changed store is not in use. False: the store in use has a mistake. */
  readonly isRefusal: boolean
  /** Names the setting, the file, the reason and the remedy. It contains no secret. */
  readonly message: string
}

/** The TLS settings cannot be used. The message starts with the name of the setting at fault, and contains no secret. */
export class TlsSettingError extends Error {
  override readonly name = 'TlsSettingError'
  constructor(setting: { readonly name: string }, problem: string) {
    super(`${setting.name}: ${problem}`)
  }
}
