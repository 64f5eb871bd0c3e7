// Encodes and signs X.509 certificates (RFC 5280), which Node's crypto module can only read.
import { type KeyObject, randomBytes, sign, X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import forge from 'node-forge'
import { canonicalIpv6 } from '../../base/address.ts'
import { assert } from '../../base/assert.ts'
import type { Timestamp } from '../../base/units.ts'
import { keyUsageExtension } from './certificates.ts'
import { type Asn1, contextSpecific, decode, encode, oid, sequence, Tag, universal } from './der.ts'
import { keywordsByOid } from './distinguished-name.ts'

export interface Issuer {
  readonly name: Asn1
  /** An EC or RSA key. */
  readonly key: KeyObject
  /** The subject key identifier of the issuer's certificate, if it has one. */
  readonly keyId: Buffer | null
}

export interface CertificateFields {
  readonly subject: Asn1
  readonly publicKey: KeyObject
  readonly validFrom: Timestamp
  readonly validTo: Timestamp
  readonly extensions: readonly Asn1[]
}

const ecdsaWithSha256 = sequence(oid('1.2.840.10045.4.3.2'))
const rsaWithSha256 = sequence(oid('1.2.840.113549.1.1.11'), universal(Tag.null, Buffer.alloc(0)))
export const Extension = {
  subjectKeyId: '2.5.29.14',
  keyUsage: keyUsageExtension,
  alternativeNames: '2.5.29.17',
  basicConstraints: '2.5.29.19',
  authorityKeyId: '2.5.29.35',
  extendedKeyUsage: '2.5.29.37',
} as const
/** A bit string with keyCertSign and cRLSign. */
const signsCertificates = Buffer.from([1, 0b110])
const derTrue = universal(Tag.boolean, Buffer.from([0xff]))

export function signCertificate(issuer: Issuer, fields: CertificateFields): X509Certificate {
  const algorithm = issuer.key.asymmetricKeyType === 'rsa' ? rsaWithSha256 : ecdsaWithSha256
  const keyId = issuer.keyId === null ? [] : [extension(Extension.authorityKeyId, sequence(contextSpecific(0, issuer.keyId)))]
  const signed = sequence(
    contextSpecific(0, [universal(Tag.integer, Buffer.from([2]))]),
    universal(Tag.integer, Buffer.concat([Buffer.from([1]), randomBytes(15)])),
    algorithm,
    issuer.name,
    sequence(timeOf(fields.validFrom), timeOf(fields.validTo)),
    fields.subject,
    decode(fields.publicKey.export({ type: 'spki', format: 'der' })),
    contextSpecific(3, [sequence(...fields.extensions, ...keyId)]),
  )
  const signature = Buffer.concat([Buffer.from([0]), sign('sha256', encode(signed), issuer.key)])
  return new X509Certificate(encode(sequence(signed, algorithm, universal(Tag.bitString, signature))))
}

export function authorityExtensions(keyId: Buffer): readonly Asn1[] {
  return [
    extension(Extension.basicConstraints, sequence(derTrue), true),
    extension(Extension.keyUsage, universal(Tag.bitString, signsCertificates), true),
    extension(Extension.subjectKeyId, universal(Tag.octetString, keyId)),
  ]
}

/** `hosts` are host names and IP addresses. */
export function alternativeNames(hosts: readonly string[]): Asn1 {
  return extension(Extension.alternativeNames, sequence(...hosts.map(alternativeName)))
}

export function extension(id: string, value: Asn1, isCritical = false): Asn1 {
  return sequence(oid(id), ...(isCritical ? [derTrue] : []), universal(Tag.octetString, encode(value)))
}

/** `subject` is in RFC 2253 order, without escapes. */
export function nameOf(subject: string): Asn1 {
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
  // node-forge reads neither a zone nor a dotted end of an IPv6 address.
  const address = isIP(host) === 4 ? host : canonicalIpv6(host.replace(/%.*/, ''))
  return contextSpecific(7, Buffer.from(String(Reflect.apply(Reflect.get(forge.util, 'bytesFromIP'), undefined, [address])), 'latin1'))
}

/** RFC 5280 requires two-digit years before 2050. */
function timeOf(time: number): Asn1 {
  const digits = `${new Date(time).toISOString().slice(0, 19).replace(/\D/g, '')}Z`
  return digits < '2050' ? universal(Tag.utcTime, Buffer.from(digits.slice(2))) : universal(Tag.generalizedTime, Buffer.from(digits))
}
