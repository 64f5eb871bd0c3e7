// The CAs of a cluster, and the certificates of its nodes.
import { generateKeyPairSync, type KeyObject, randomBytes, type X509Certificate } from 'node:crypto'
import { resolve } from 'node:path'
import { nodeCertificateUser } from '../../network/security/principal.ts'
import { usageProblem } from '../../node/exit-codes.ts'
import { alternativeNames, authorityExtensions, Extension, extension, nameOf, signCertificate } from '../../node/tls/certificate-builder.ts'
import { chainOf, describe, expiryOf, extendedKeyUsages, extensionOf, validityProblem } from '../../node/tls/certificates.ts'
import { bytesOf, decode, FormatError, oid, sequence, Tag, universal } from '../../node/tls/der.ts'
import { encodedSubjectOf } from '../../node/tls/distinguished-name.ts'
import { isPem, readPem } from '../../node/tls/pem.ts'
import { type StoreContents, WrongPasswordError } from '../../node/tls/store-contents.ts'
import { decodeLeniently, readUserFile, readUserText } from '../../node/user-files.ts'
import type { CaFlags } from './certificate-options.ts'
import type { ClusterDescription, NodeDescription } from './description.ts'

export interface Authority {
  /** The CA's own certificate, followed by those of its issuers. */
  readonly chain: readonly [X509Certificate, ...X509Certificate[]]
  readonly key: KeyObject
}

const dayMs = 24 * 3_600_000
const authorityDays = 3650
/** macOS rejects server certificates that are valid for more than 825 days, including the day by which they are backdated. */
const certificateDays = 820
/** A bit string with digitalSignature. */
const signsHandshakes = Buffer.from([7, 0x80])
/** With keyEncipherment too, for the RSA key exchange of TLS 1.2. */
const signsAndEnciphers = Buffer.from([5, 0xa0])

/** The value of `ssl.principal.mapping.rules`. Any other subject keeps its name, and has only the rights of its ACLs. */
export function nodeMappingRules(clusterId: string): string {
  return `RULE:^CN=node-[0-9]+,OU=${clusterId},O=Odradek$/${nodeCertificateUser}/,DEFAULT`
}

/** Each CA has its own name, so that a trust store can hold the old and the new one. */
export function createAuthority(clusterId: string, now = Date.now()): Authority {
  const { publicKey, privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const keyId = randomBytes(20)
  const name = nameOf(`CN=Odradek CA ${keyId.toString('hex', 0, 4)},OU=${clusterId},O=Odradek`)
  const validity = { validFrom: now - dayMs, validTo: now + authorityDays * dayMs }
  return {
    key,
    chain: [signCertificate({ name, key, keyId }, { subject: name, publicKey, ...validity, extensions: authorityExtensions(keyId) })],
  }
}

/** False for a CA that a user has added to a trust store. */
export function isOwnAuthority({ subject }: X509Certificate): boolean {
  return subject.includes('CN=Odradek CA ')
}

/**
 * Returns a PEM key store: a new key, a certificate for the node's host and further names, and the intermediate CAs.
 * A certificate for `server` use cannot authenticate its holder as a client. @throws StartProblem if the CA is not valid now
 */
export function issueCertificate(
  { chain, key }: Authority,
  clusterId: string,
  node: Pick<NodeDescription, 'id' | 'host' | 'names'>,
  use: 'node' | 'server' = 'node',
  now = Date.now(),
): string {
  checkCanIssue({ chain }, use, now)
  const subject = `CN=${use}-${node.id},OU=${clusterId},O=Odradek`
  const keys = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const validTo = Math.min(now + certificateDays * dayMs, endOf({ chain }))
  return issueKeyStore({ chain, key }, { subject, hosts: [node.host, ...(node.names ?? [])], use, keys, validTo }, now)
}

interface KeyStoreRequest {
  readonly subject: string
  readonly hosts: readonly string[]
  readonly use: 'node' | 'server'
  readonly keys: { readonly publicKey: KeyObject; readonly privateKey: KeyObject }
  readonly validTo: number
}

/** Returns the private key, its certificate and the intermediate CAs as PEM. */
export function issueKeyStore(
  { chain, key }: Authority,
  { subject, hosts, use, keys, validTo }: KeyStoreRequest,
  now = Date.now(),
): string {
  const { publicKey, privateKey } = keys
  const keyUsage = publicKey.asymmetricKeyType === 'rsa' ? signsAndEnciphers : signsHandshakes
  const keyId = extensionOf(chain[0], Extension.subjectKeyId)
  const usages = use === 'node' ? Object.values(extendedKeyUsages) : [extendedKeyUsages.server]
  const certificate = signCertificate(
    { name: encodedSubjectOf(chain[0]), key, keyId: keyId === null ? null : bytesOf(decode(keyId)) },
    {
      subject: nameOf(subject),
      publicKey,
      // The hosts' clocks may be behind.
      validFrom: now - dayMs,
      validTo,
      extensions: [
        extension(Extension.basicConstraints, sequence(), true),
        extension(Extension.keyUsage, universal(Tag.bitString, keyUsage), true),
        extension(Extension.extendedKeyUsage, sequence(...usages.map(oid))),
        alternativeNames([...new Set(hosts)]),
      ],
    },
  )
  return keyText(privateKey) + certificatesText([certificate, ...chain.filter((it) => it.subject !== it.issuer)])
}

/** The cluster's own CA issues for `node` use, and an existing CA for `server` use. @throws StartProblem */
export function checkCanIssue({ chain }: Pick<Authority, 'chain'>, use: 'node' | 'server', now = Date.now()): void {
  const problem = chain.map((it) => validityProblem(it, now)).find((it) => it !== null)
  if (problem === undefined) return
  const replacement =
    use === 'node' ? 'Replace it with "odradek recover directory --from HOST".' : 'Pass a valid CA with --ca-cert and --ca-key.'
  throw usageProblem(
    `The CA cannot issue certificates: ${problem}. ${endOf({ chain }) < now ? replacement : "Check this machine's clock."}`,
  )
}

export function endOf({ chain }: Pick<Authority, 'chain'>): number {
  return Math.min(...chain.map(expiryOf))
}

/** One warning for each CA whose end shortens the certificates that it issues now. */
export function shortLifeWarnings(
  { ca, publicCa }: { readonly ca: Authority; readonly publicCa: Authority | null },
  now = Date.now(),
): string[] {
  const warning = (authority: Authority | null, name: string, option: string): string[] => {
    if (authority === null || endOf(authority) >= now + certificateDays * dayMs) return []
    const end = new Date(endOf(authority)).toISOString()
    return [`Warning: ${name} expires on ${end}, and the new certificates expire with it. Before then, run "odradek tls renew ${option}".`]
  }
  return [...warning(ca, "the cluster's CA", '--new-ca trust'), ...warning(publicCa, 'the CA of --ca-cert', '--ca-cert FILE --ca-key FILE')]
}

/** The paths of an existing CA's files. `--ca-cert` replaces all `stored` paths; the other options replace their own. @throws StartProblem */
export function caFilesOf(
  { caCert, caKey, caKeyPasswordFile }: CaFlags,
  stored: ClusterDescription['publicCa'] = null,
): ClusterDescription['publicCa'] {
  const files = caCert === undefined ? stored : { certificate: resolve(caCert), key: resolve(caCert), passwordFile: null }
  if (files === null && (caKey ?? caKeyPasswordFile) !== undefined) throw usageProblem("Pass the CA's certificate with --ca-cert.")
  if (files === null) return null
  const passwordFile = caKeyPasswordFile === undefined ? files.passwordFile : resolve(caKeyPasswordFile)
  return { certificate: files.certificate, key: resolve(caKey ?? files.key), passwordFile }
}

export function certificatesText(certificates: readonly X509Certificate[]): string {
  return certificates.map((it) => it.toString()).join('')
}

/** The key and the certificates in one text, so that one rename replaces both. */
export function authorityText({ key, chain }: Authority): string {
  return keyText(key) + certificatesText(chain)
}

export function keyText(key: KeyObject): string {
  return key.export({ type: 'pkcs8', format: 'pem' }).toString()
}

/** The two paths may name one file. The certificates may be in any order. @throws StartProblem */
export function readAuthority(certificatePath: string, keyPath = certificatePath, passwordFile: string | null = null): Authority {
  const certificates = readCertificates(certificatePath)
  const key = readKey(keyPath, passwordFile)
  if (key.asymmetricKeyType !== 'rsa' && key.asymmetricKeyType !== 'ec')
    throw usageProblem(`${keyPath} holds a key of type ${key.asymmetricKeyType}. Use a CA with an RSA or EC key.`)
  const [own] = certificates.filter((it) => it.checkPrivateKey(key)).toSorted((a, b) => expiryOf(b) - expiryOf(a))
  if (own === undefined) throw usageProblem(`The key in ${keyPath} belongs to no certificate in ${certificatePath}.`)
  if (!own.ca) throw usageProblem(`${certificatePath}: ${describe(own)} is not a CA. It needs CA:TRUE and the key usage keyCertSign.`)
  return { key, chain: [own, ...chainOf(own, certificates).slice(1)] }
}

export function readCertificates(path: string): readonly X509Certificate[] {
  const { certificates } = readPemFile(path, "the CA's certificate")
  if (certificates.length === 0) throw usageProblem(`${path} holds no certificate.`)
  return certificates
}

function readKey(path: string, passwordFile: string | null): KeyObject {
  const [key] = readPemFile(path, "the CA's key").keys
  if (key === undefined) throw usageProblem(`${path} holds no private key.`)
  const password = passwordFile === null ? '' : readUserText(passwordFile, "the password of the CA's key")
  try {
    return key(password.replace(/\n+$/, ''))
  } catch (error) {
    if (error instanceof FormatError) throw usageProblem(`Cannot read ${path}: ${error.message}.`)
    if (!(error instanceof WrongPasswordError)) throw error
    throw usageProblem(
      passwordFile === null
        ? `${path} is encrypted. Pass --ca-key-password-file.`
        : `The password in ${passwordFile} does not decrypt ${path}.`,
    )
  }
}

function readPemFile(path: string, subject: string): StoreContents {
  const text = decodeLeniently(readUserFile(path, subject))
  if (!isPem(text)) throw usageProblem(`${path} is not a PEM file. Convert it with openssl, or save it as UTF-8.`)
  try {
    return readPem(text)
  } catch (error) {
    throw error instanceof FormatError ? usageProblem(`Cannot read ${path}: ${error.message}.`) : error
  }
}
