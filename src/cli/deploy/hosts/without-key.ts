// sudo's log_output records all that a host prints, so a host reports only the digests of its private keys.
import { createHash } from 'node:crypto'

export const omittedKeyLabel = 'Omitted private key with SHA-256'

/** Replaces each private key by its digest. The result is still PEM, and a second call does not change it. */
export function withoutKey(pem: string): string {
  return pem.replaceAll(
    /-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----[^]*?(?:-----END [A-Z0-9 ]+-----|$)/g,
    (key) => `${omittedKeyLabel} ${createHash('sha256').update(key.replaceAll(/\s/g, '')).digest('hex')}`,
  )
}
