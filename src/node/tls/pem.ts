import { createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto'
import { decode, FormatError } from './der.ts'
import { decryptKey } from './password-encryption.ts'
import { corruptKey, parseCertificate, type StoreContents, type StoredKey, WrongPasswordError } from './store-contents.ts'

const begin = '-----BEGIN '
/** Line breaks are optional, because a value that continues over several lines of a properties file loses them. */
const blockPattern = /^([A-Z0-9 ]+)-----([^]*?)-----END \1-----/
/** The headers of a key in OpenSSL's traditional encrypted format. */
const encryptionHeaders = /^\s*Proc-Type:\s*4,ENCRYPTED\s*DEK-Info:\s*(AES-\d+-CBC,[0-9A-F]{32}|DES-EDE3-CBC,[0-9A-F]{16})/

export function isPem(text: string): boolean {
  return text.includes(begin)
}

/** Reads certificates and private keys, in any order, and ignores other text. @throws FormatError */
export function readPem(text: string): StoreContents {
  const keys: StoredKey[] = []
  const certificates: X509Certificate[] = []
  for (const block of text.split(begin).slice(1)) {
    const [, label, body = ''] = blockPattern.exec(block) ?? []
    if (label === undefined) throw new FormatError('a BEGIN line has no END line, so it is truncated or corrupt')
    if (label === 'ENCRYPTED PRIVATE KEY') keys.push((password) => decryptKey(decode(Buffer.from(body, 'base64')), password))
    else if (label.endsWith('PRIVATE KEY')) keys.push((password) => parseKey(label, body, password))
    else if (label.endsWith('CERTIFICATE')) certificates.push(parseCertificate(Buffer.from(armored(label, '', body))))
  }
  return { keys, certificates, trusted: certificates }
}

function parseKey(label: string, body: string, passphrase: string): KeyObject {
  const [found = '', cipher] = encryptionHeaders.exec(body) ?? []
  const headers = cipher === undefined ? '' : `Proc-Type: 4,ENCRYPTED\nDEK-Info: ${cipher}\n\n`
  try {
    return createPrivateKey({ key: armored(label, headers, body.slice(found.length)), passphrase })
  } catch {
    if (cipher === undefined) corruptKey()
    throw new WrongPasswordError()
  }
}

export function armored(label: string, headers: string, base64: string): string {
  const lines = base64.replace(/\s/g, '').match(/.{1,64}/g) ?? []
  return `${begin}${label}-----\n${headers}${lines.join('\n')}\n-----END ${label}-----\n`
}
