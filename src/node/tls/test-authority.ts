import { generateKeyPairSync, type KeyObject, randomBytes, sign, X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import forge from 'node-forge'
import { assert } from '../../base/assert.ts'
import { extendedKeyUsages, keyUsageExtension } from './certificates.ts'
import { type Asn1, contextSpecific, decode, encode, oid, sequence, Tag, universal } from './der.ts'
import { keywordsByOid } from './distinguished-name.ts'

export interface CertificateRequest {
  /** In RFC 2253 order, without escapes, such as `CN=alice,OU=payments`. */
  readonly subject: string
  /** Host names and IP addresses. */
  readonly hosts?: readonly string[]
  /** The certificate expires this many days from now: 3650 by default. A negative number gives an expired certificate. */
  readonly days?: number
  /** The only extended key usage. By default the certificate is valid for both servers and clients. */
  readonly usage?: keyof typeof extendedKeyUsages
  readonly keyType?: 'ec' | 'rsa'
  readonly rsaBits?: number
  /** The only key usage is keyAgreement, so the key cannot sign a handshake. */
  readonly forbidsSigning?: boolean
}

/** In PEM. The key is unencrypted PKCS #8, and the certificate is followed by those of intermediate CAs. */
export interface IssuedCertificate {
  readonly key: string
  readonly certificate: string
}

const dayMs = 24 * 60 * 60 * 1000
const ecdsaWithSha256 = '1.2.840.10045.4.3.2'
const Extension = {
  subjectKeyId: '2.5.29.14',
  keyUsage: keyUsageExtension,
  alternativeNames: '2.5.29.17',
  basicConstraints: '2.5.29.19',
  authorityKeyId: '2.5.29.35',
  extendedKeyUsage: '2.5.29.37',
} as const
/** A bit string with keyCertSign and cRLSign. */
const signsCertificates = Buffer.from([1, 0b110])
const agreesOnKeys = Buffer.from([3, 0b1000])
const derTrue = universal(Tag.boolean, Buffer.from([0xff]))

/** A certificate authority for development clusters and tests. Its key exists only in memory. */
export class TestAuthority {
  /** In PEM. */
  readonly certificate: string
  private readonly subject: string
  private readonly keys = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  private readonly keyId = randomBytes(20)
  private readonly intermediates: string

  /** With `parent`, it is an intermediate CA. */
  constructor(subject = 'CN=Odradek test CA', parent?: TestAuthority, request: Pick<CertificateRequest, 'days' | 'usage'> = {}) {
    this.subject = subject
    this.certificate = (parent ?? this).sign({ ...request, subject }, this.keys.publicKey, [
      extension(Extension.basicConstraints, sequence(derTrue), true),
      extension(Extension.keyUsage, universal(Tag.bitString, signsCertificates), true),
      extension(Extension.subjectKeyId, universal(Tag.octetString, this.keyId)),
    ])
    this.intermediates = parent === undefined ? '' : this.certificate + parent.intermediates
  }

  issue(request: CertificateRequest): IssuedCertificate {
    const { hosts = [], rsaBits = 2048, forbidsSigning = false } = request
    const { publicKey, privateKey } =
      request.keyType === 'rsa'
        ? generateKeyPairSync('rsa', { modulusLength: rsaBits })
        : generateKeyPairSync('ec', { namedCurve: 'P-256' })
    const names = hosts.length === 0 ? [] : [extension(Extension.alternativeNames, sequence(...hosts.map(alternativeName)))]
    const usages = forbidsSigning ? [extension(Extension.keyUsage, universal(Tag.bitString, agreesOnKeys), true)] : []
    return {
      key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
      certificate:
        this.sign(request, publicKey, [extension(Extension.basicConstraints, sequence()), ...names, ...usages]) + this.intermediates,
    }
  }

  private sign({ subject, days = 3650, usage }: CertificateRequest, publicKey: KeyObject, extensions: readonly Asn1[]): string {
    const algorithm = sequence(oid(ecdsaWithSha256))
    const expiry = Date.now() + days * dayMs
    const usages = usage === undefined ? [] : [extension(Extension.extendedKeyUsage, sequence(oid(extendedKeyUsages[usage])))]
    const signed = sequence(
      contextSpecific(0, [universal(Tag.integer, Buffer.from([2]))]),
      universal(Tag.integer, Buffer.concat([Buffer.from([1]), randomBytes(15)])),
      algorithm,
      nameOf(this.subject),
      sequence(timeOf(Math.min(Date.now(), expiry) - dayMs), timeOf(expiry)),
      nameOf(subject),
      decode(publicKey.export({ type: 'spki', format: 'der' })),
      contextSpecific(3, [
        sequence(...extensions, ...usages, extension(Extension.authorityKeyId, sequence(contextSpecific(0, this.keyId)))),
      ]),
    )
    const signature = Buffer.concat([Buffer.from([0]), sign('sha256', encode(signed), this.keys.privateKey)])
    return new X509Certificate(encode(sequence(signed, algorithm, universal(Tag.bitString, signature)))).toString()
  }
}

function extension(id: string, value: Asn1, isCritical = false): Asn1 {
  return sequence(oid(id), ...(isCritical ? [derTrue] : []), universal(Tag.octetString, encode(value)))
}

function nameOf(subject: string): Asn1 {
  const attributes = subject.split(',').map((part) => {
    const [keyword, ...value] = part.trim().split('=')
    const [type] = [...keywordsByOid].find(([, it]) => it === keyword) ?? []
    assert(type !== undefined, `${keyword} is an attribute of RFC 2253`)
    const text = universal(keyword === 'C' ? Tag.printableString : Tag.utf8String, Buffer.from(value.join('=')))
    return universal(Tag.set, [sequence(oid(type), text)])
  })
  return sequence(...attributes.reverse())
}

function alternativeName(host: string): Asn1 {
  if (isIP(host) === 0) return contextSpecific(2, Buffer.from(host))
  return contextSpecific(7, Buffer.from(String(Reflect.apply(Reflect.get(forge.util, 'bytesFromIP'), undefined, [host])), 'latin1'))
}

/** RFC 5280 requires two-digit years before 2050. */
function timeOf(time: number): Asn1 {
  const digits = `${new Date(time).toISOString().slice(0, 19).replace(/\D/g, '')}Z`
  return digits < '2050' ? universal(Tag.utcTime, Buffer.from(digits.slice(2))) : universal(Tag.generalizedTime, Buffer.from(digits))
}
