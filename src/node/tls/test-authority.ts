import { generateKeyPairSync, type KeyObject, randomBytes } from 'node:crypto'
import { alternativeNames, authorityExtensions, Extension, extension, nameOf, signCertificate } from './certificate-builder.ts'
import { extendedKeyUsages } from './certificates.ts'
import { type Asn1, oid, sequence, Tag, universal } from './der.ts'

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
const agreesOnKeys = Buffer.from([3, 0b1000])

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
    this.certificate = (parent ?? this).sign({ ...request, subject }, this.keys.publicKey, authorityExtensions(this.keyId))
    this.intermediates = parent === undefined ? '' : this.certificate + parent.intermediates
  }

  issue(request: CertificateRequest): IssuedCertificate {
    const { hosts = [], rsaBits = 2048, forbidsSigning = false } = request
    const { publicKey, privateKey } =
      request.keyType === 'rsa'
        ? generateKeyPairSync('rsa', { modulusLength: rsaBits })
        : generateKeyPairSync('ec', { namedCurve: 'P-256' })
    const names = hosts.length === 0 ? [] : [alternativeNames(hosts)]
    const usages = forbidsSigning ? [extension(Extension.keyUsage, universal(Tag.bitString, agreesOnKeys), true)] : []
    return {
      key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
      certificate:
        this.sign(request, publicKey, [extension(Extension.basicConstraints, sequence()), ...names, ...usages]) + this.intermediates,
    }
  }

  private sign({ subject, days = 3650, usage }: CertificateRequest, publicKey: KeyObject, extensions: readonly Asn1[]): string {
    const expiry = Date.now() + days * dayMs
    const usages = usage === undefined ? [] : [extension(Extension.extendedKeyUsage, sequence(oid(extendedKeyUsages[usage])))]
    return signCertificate(
      { name: nameOf(this.subject), key: this.keys.privateKey, keyId: this.keyId },
      {
        subject: nameOf(subject),
        publicKey,
        validFrom: Math.min(Date.now(), expiry) - dayMs,
        validTo: expiry,
        extensions: [...extensions, ...usages],
      },
    ).toString()
  }
}
