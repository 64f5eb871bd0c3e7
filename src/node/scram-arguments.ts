import type { Entropy } from '../base/ports.ts'
import { hasScram } from '../metadata/metadata-version.ts'
import { newRecord } from '../metadata/new-record.ts'
import { encodeRecord } from '../metadata/record-frame.ts'
import type { UserScramCredentialRecord } from '../metadata/records/security.ts'
import { scramMechanisms, scramMechanismTypes, storedKeysOf } from '../network/security/sasl/scram-credential.ts'
import { deriveKeys, iterationsMax, iterationsMin } from '../network/security/sasl/scram-keys.ts'
import { usageProblem } from './exit-codes.ts'

const keys: readonly string[] = ['name', 'password', 'saltedpassword', 'salt', 'iterations']
const base64 = /^(?:[A-Za-z\d+/]{4})*(?:[A-Za-z\d+/]{2}(?:==)?|[A-Za-z\d+/]{3}=?)?$/
const saltBytes = 24
/** The longest string of a metadata record. */
const nameBytesMax = 32_767

/**
 * Converts the values of `--add-scram` to bootstrap records, like Kafka's ScramParser. An error names the argument by its position and
 * quotes nothing, because any part of a malformed argument may be the password. @throws StartProblem
 */
export function scramRecords(entropy: Entropy, values: readonly string[], metadataVersion: number): readonly Buffer[] {
  if (values.length > 0 && !hasScram(metadataVersion))
    throw usageProblem('SCRAM is only supported in metadata.version 3.5-IV2 or later. Nothing was formatted.')
  return values.map((text, at) => {
    const credential = parseCredential(entropy, text)
    if (typeof credential !== 'string') return encodeRecord(newRecord('userScramCredential', metadataVersion, credential))
    throw usageProblem(`Invalid --add-scram argument ${at + 1}: ${credential}. Nothing was formatted.`)
  })
}

/** Returns the credential, or the problem. */
function parseCredential(entropy: Entropy, text: string): UserScramCredentialRecord | string {
  const [, mechanismName, list] = /^([^=]*)=\[(.*)\]$/s.exec(text.trim()) ?? []
  if (list === undefined) return "expected the form 'SCRAM-SHA-256=[name=alice,password=alice-secret]'"
  const mechanism = scramMechanisms.find((it) => it === mechanismName)
  if (mechanism === undefined) return `the mechanism must be ${scramMechanisms.join(' or ')}`
  const parts = parseParts(list)
  if (typeof parts === 'string') return parts
  const problem = partsProblem(parts)
  if (problem !== null) return problem
  const [name = '', password, saltedPassword = '', givenSalt, givenIterations] = keys.map((key) => parts.get(key))
  const salt = givenSalt === undefined ? randomSalt(entropy) : Buffer.from(givenSalt, 'base64')
  const iterations = Number(givenIterations ?? iterationsMin)
  if (!Number.isInteger(iterations) || iterations < iterationsMin || iterations > iterationsMax)
    return `'iterations' must be an integer from ${iterationsMin} to ${iterationsMax}`
  const { storedKey, serverKey } =
    password === undefined
      ? storedKeysOf(mechanism, Buffer.from(saltedPassword, 'base64'))
      : deriveKeys(mechanism, password, salt, iterations)
  return { name, mechanism: scramMechanismTypes[mechanism], salt, storedKey, serverKey, iterations }
}

function parseParts(list: string): ReadonlyMap<string, string> | string {
  const parts = new Map<string, string>()
  for (const part of list.replace(/,+$/, '').split(',')) {
    const key = keys.find((it) => part.startsWith(`${it}=`))
    if (key === undefined)
      return `each part must be key=value with one of the keys ${keys.join(', ')}; a value cannot contain a comma, even in quotes`
    parts.set(key, part.slice(key.length + 1).replace(/^"(.*)"$/s, '$1'))
  }
  return parts
}

function partsProblem(parts: ReadonlyMap<string, string>): string | null {
  const empty = keys.find((key) => parts.get(key) === '')
  if (empty !== undefined) return `'${empty}' must not be empty`
  const name = parts.get('name')
  if (name === undefined) return "you must supply 'name'"
  if (Buffer.byteLength(name) > nameBytesMax) return `'name' must not exceed ${nameBytesMax} bytes`
  if (!parts.has('password') && !parts.has('saltedpassword')) return "you must supply one of 'password' or 'saltedpassword'"
  if (!parts.has('password') && !parts.has('salt')) return "you must supply 'salt' with 'saltedpassword'"
  const undecodable = ['salt', 'saltedpassword'].find((key) => !base64.test(parts.get(key) ?? ''))
  return undecodable === undefined ? null : `'${undecodable}' is not valid Base64`
}

function randomSalt(entropy: Entropy): Buffer {
  const salt = Buffer.alloc(saltBytes)
  for (let at = 0; at < saltBytes; at += 4) salt.writeUInt32BE(entropy.uint32(), at)
  return salt
}
