import { hash, hmac, type ScramCredential, type ScramMechanism } from './scram-keys.ts'

/** The codes of the mechanisms in requests and metadata records. */
export const scramMechanismTypes: Readonly<Record<ScramMechanism, number>> = { 'SCRAM-SHA-256': 1, 'SCRAM-SHA-512': 2 }
export const scramMechanisms = Object.keys(scramMechanismTypes) as readonly ScramMechanism[]

export function scramMechanismOfType(type: number): ScramMechanism | undefined {
  return scramMechanisms.find((it) => scramMechanismTypes[it] === type)
}

/** The keys that a server stores. Admin clients send the salted password, so that the password itself never leaves them. */
export function storedKeysOf(mechanism: ScramMechanism, saltedPassword: Buffer): Pick<ScramCredential, 'storedKey' | 'serverKey'> {
  return {
    storedKey: hash(mechanism, hmac(mechanism, saltedPassword, 'Client Key')),
    serverKey: hmac(mechanism, saltedPassword, 'Server Key'),
  }
}
