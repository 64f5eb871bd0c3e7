import type { KeyObject, X509Certificate } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { type InlineStore, type Setting, type StoreFile, TlsSettingError } from '../../base/tls-settings.ts'
import type { Timestamp } from '../../base/units.ts'
import { decodeLeniently } from '../user-files.ts'
import { chainOf, expiryOf, validityProblem } from './certificates.ts'
import { FormatError } from './der.ts'
import { isJks, readJks } from './jks.ts'
import { isPem, readPem } from './pem.ts'
import { isPkcs12, readPkcs12 } from './pkcs12.ts'
import { type StoreContents, WrongPasswordError } from './store-contents.ts'

/** Java's bundle of all public CA certificates has 200 KB. */
const storeBytesMax = 16 * 1024 * 1024
const jceksMagic = Buffer.from('cececece', 'hex')

export type Store = StoreFile | InlineStore

export interface KeyEntry {
  readonly key: KeyObject
  readonly certificate: X509Certificate
  /** Starts with `certificate`. */
  readonly chain: readonly X509Certificate[]
}

/** The setting that identifies a store in messages. */
export function settingOf(store: Store): Setting<string> {
  return store.kind === 'file' ? store.location : store.certificates
}

/** The setting, with its file if it has one. */
export function nameOf(store: Store): string {
  return store.kind === 'file' && store.location.isHidden !== true
    ? `${store.location.name} (${store.location.value})`
    : settingOf(store).name
}

/** The keys whose certificates are valid now: at least one. @throws TlsSettingError */
export function loadKeystore(store: Store, keyPassword: Setting<string | null>, now: Timestamp): readonly KeyEntry[] {
  const { keys, certificates } = contentsOf(store)
  const keySetting = store.kind === 'file' ? store.location : (store.key ?? store.certificates)
  const source = sourceOf(store)
  if (keys.length === 0) throw new TlsSettingError(keySetting, `${source} contains no private key; check that it is not the trust store`)
  if (certificates.length === 0) throw new TlsSettingError(settingOf(store), `${source} contains no certificate; add the key's certificate`)
  const password = keyPassword.value ?? (store.kind === 'file' ? store.password.value : null) ?? ''
  const latestFirst = certificates.toSorted((a, b) => expiryOf(b) - expiryOf(a))
  const entries = keys.flatMap((decrypt) => {
    const key = attempt(() => decrypt(password), keySetting, source, keyPassword, `the private key in ${source}`)
    const matching = latestFirst.filter((it) => it.checkPrivateKey(key))
    // A key store may still hold the self-signed certificate with which the key was generated.
    const certificate = certificates.find((it) => matching.includes(it) && validityProblem(it, now) === null) ?? matching[0]
    return certificate === undefined ? [] : [{ key, certificate, chain: chainOf(certificate, certificates) }]
  })
  const [first] = entries
  if (first === undefined) {
    throw new TlsSettingError(
      keySetting,
      `the private key in ${source} does not match the certificate; use the certificate issued for this key`,
    )
  }
  const valid = entries.filter((it) => validityProblem(it.certificate, now) === null)
  if (valid.length > 0) return valid
  throw new TlsSettingError(settingOf(store), `${validityProblem(first.certificate, now)}; replace it in ${source}, or correct the clock`)
}

/** At least one certificate. @throws TlsSettingError */
export function loadTruststore(store: Store): readonly X509Certificate[] {
  const { trusted } = contentsOf(store)
  if (trusted.length > 0) return trusted
  throw new TlsSettingError(
    settingOf(store),
    `${sourceOf(store)} contains no certificate, so no peer would be trusted; add the CA certificate`,
  )
}

export function sourceOf(store: Store): string {
  return store.kind === 'file' ? shownPath(store.location) : 'this setting'
}

function shownPath({ name, value, isHidden = false }: Setting<string>): string {
  return isHidden ? `the file of ${name}` : value
}

/** A PEM store may be a directory, such as a mounted Kubernetes Secret with tls.crt and tls.key. */
export function filesOf({ type, location }: StoreFile): readonly string[] {
  try {
    const isDirectory = type.value === 'PEM' && statSync(location.value).isDirectory()
    const names = isDirectory ? readdirSync(location.value).filter((it) => /^[^.].*\.(?:pem|crt|key)$/.test(it)) : []
    return names.length === 0 ? [location.value] : names.sort().map((it) => join(location.value, it))
  } catch {
    // Reading the location reports the cause.
    return [location.value]
  }
}

function contentsOf(store: Store): StoreContents {
  if (store.kind === 'file') {
    const parts = filesOf(store).map((value) => contentsOfFile({ ...store, location: { ...store.location, value } }))
    return {
      keys: parts.flatMap((it) => it.keys),
      certificates: parts.flatMap((it) => it.certificates),
      trusted: parts.flatMap((it) => it.trusted),
    }
  }
  const read = (setting: Setting<string>): StoreContents => attempt(() => readPem(setting.value), setting, 'this setting')
  return { ...read(store.certificates), keys: store.key === null ? [] : read(store.key).keys }
}

/** Like Java, it reads JKS and PKCS12 files under either type (`keystore.type.compat`). */
function contentsOfFile({ type, location, password }: StoreFile): StoreContents {
  const path = shownPath(location)
  const bytes = readFile(location)
  const text = decodeLeniently(bytes)
  const actual = isJks(bytes) ? 'JKS' : isPkcs12(bytes) ? 'PKCS12' : isPem(text) ? 'PEM' : null
  if (actual === null) {
    const problem = bytes.subarray(0, 4).equals(jceksMagic)
      ? 'is a JCEKS file, which is not supported; convert it with keytool -importkeystore -deststoretype PKCS12'
      : `is ${bytes.length === 0 ? 'empty' : `not a ${type.value} file`}; correct the path or the file${type.value === 'PEM' ? ', or save it as UTF-8' : ''}`
    throw new TlsSettingError(location, `${path} ${problem}`)
  }
  if ((actual === 'PEM') !== (type.value === 'PEM')) {
    throw new TlsSettingError(type, `is ${type.value}, but ${path} is a ${actual} file; set it to ${actual}`)
  }
  const read = (): StoreContents => (actual === 'PEM' ? readPem(text) : (actual === 'JKS' ? readJks : readPkcs12)(bytes, password.value))
  return attempt(read, location, path, password)
}

function readFile(location: Setting<string>): Buffer {
  if (location.value.includes('-----BEGIN')) throw new TlsSettingError(location, 'is PEM text, but must be the path of a file')
  let problem
  try {
    const stats = statSync(location.value)
    if (stats.isFile() && stats.size <= storeBytesMax) return readFileSync(location.value)
    problem = stats.isFile() ? `it is larger than ${storeBytesMax} bytes` : 'it is not a regular file'
  } catch (error) {
    problem = error instanceof Error && 'code' in error ? String(error.code) : String(error)
  }
  throw new TlsSettingError(location, `${shownPath(location)} cannot be read (${problem}); correct the path or the file's permissions`)
}

/** Attributes a failure to the password or to the content. Messages of libraries are dropped, because they may quote the content. */
function attempt<T>(read: () => T, content: Setting<string>, source: string, password?: Setting<string | null>, locked = source): T {
  try {
    return read()
  } catch (error) {
    if (error instanceof WrongPasswordError && password !== undefined) {
      throw new TlsSettingError(password, password.value === null ? `is required to open ${locked}` : `is not the password of ${locked}`)
    }
    throw new TlsSettingError(content, `${source} cannot be used: ${error instanceof FormatError ? error.message : 'it is corrupt'}`)
  }
}
