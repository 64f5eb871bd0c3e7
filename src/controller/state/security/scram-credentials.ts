import { assert } from '../../../base/assert.ts'
import { hasScram } from '../../../metadata/metadata-version.ts'
import { nodeCertificateUser } from '../../../network/security/principal.ts'
import { scramMechanismOfType, scramMechanismTypes, storedKeysOf } from '../../../network/security/sasl/scram-credential.ts'
import { hash, iterationsMax, iterationsMin } from '../../../network/security/sasl/scram-keys.ts'
import type { ScramUser } from '../../../protocol/messages/scram-transfer.ts'
import type { ControllerRequest, ControllerResponse, RequestContext } from '../commands.ts'
import { done, isRefused, type Outcome, refused } from '../outcome.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { exceedsOneBatch, tooLarge } from './request-size.ts'

type Request = ControllerRequest<'alterUserScramCredentials'>
type Response = ControllerResponse<'alterUserScramCredentials'>
type Keys = RequestContext['scramKeys']
type Change = Request['deletions'][number] | Request['upsertions'][number]

/** Stands for the stored key and the server key of SCRAM-SHA-512 in the size of a record. */
const longestKeys = Buffer.alloc(128)
const alteredTwice = refused('DUPLICATE_RESOURCE', 'A user credential cannot be altered twice in the same request')

/**
 * AlterUserScramCredentials (51) v0, ScramControlManager. A request may change each user once, even for different mechanisms. Only keys
 * derived from the salted password are stored.
 */
export function alterUserScramCredentials(state: ControllerState, request: Request, out: RecordBatch, keys?: Keys): Response {
  const outcomes = new Map<string, Outcome>()
  const accepted = new Map<string, Change>()
  for (const change of [...request.deletions, ...request.upsertions]) {
    if (accepted.delete(change.name)) outcomes.set(change.name, alteredTwice)
    if (outcomes.has(change.name)) continue
    const outcome = validate(state, change)
    outcomes.set(change.name, outcome)
    if (!isRefused(outcome)) accepted.set(change.name, change)
  }
  const fieldsOf = (it: Change) => ('salt' in it ? [it.name, it.salt, longestKeys] : [it.name])
  if (exceedsOneBatch([...accepted.values()], fieldsOf)) return alterUserScramCredentialsFailed(request, tooLarge)
  for (const change of accepted.values()) addRecord(change, keys, out)
  return { results: [...outcomes].map(([user, outcome]) => ({ user, ...outcome })) }
}

export function alterUserScramCredentialsFailed({ deletions, upsertions }: Request, outcome: Outcome): Response {
  const users = new Set([...deletions, ...upsertions].map((it) => it.name))
  return { results: [...users].sort().map((user) => ({ user, ...outcome })) }
}

/** ImportScramUsers (20201) v0. It creates each user with all its credentials, unless the user has any. */
export function importScramUsers(
  state: ControllerState,
  { users }: ControllerRequest<'importScramUsers'>,
  out: RecordBatch,
): ControllerResponse<'importScramUsers'> {
  const all = users.flatMap(({ name, credentials }) => credentials.map((it) => [name, it.salt, longestKeys]))
  if (exceedsOneBatch(all, (it) => it)) return { users: users.map(({ name }) => ({ name, ...tooLarge })) }
  const added = new Set<string>()
  const results = users.map((user) => {
    const { name } = user
    const outcome = added.has(name) ? alteredTwice : validateImport(state, user)
    if (isRefused(outcome)) return { name, ...outcome }
    added.add(name)
    for (const { storedKey, serverKey, ...rest } of user.credentials)
      addRecord({ name, ...rest, saltedPassword: storedKey }, { storedKey, serverKey }, out)
    return { name, ...done }
  })
  return { users: results }
}

function validateImport(state: ControllerState, { name, credentials }: ScramUser): Outcome {
  if (Object.values(scramMechanismTypes).some((it) => state.image.security.scramCredential(name, it) !== undefined))
    return refused('DUPLICATE_RESOURCE', 'The user exists')
  if (credentials.length === 0 || new Set(credentials.map((it) => it.mechanism)).size < credentials.length)
    return refused('UNACCEPTABLE_CREDENTIAL', 'A user needs a credential, and at most one for each mechanism')
  for (const { storedKey, serverKey, ...rest } of credentials) {
    // The salted password is unknown, and is only checked for being empty.
    const outcome = validate(state, { name, ...rest, saltedPassword: storedKey })
    const mechanism = scramMechanismOfType(rest.mechanism)
    if (isRefused(outcome) || mechanism === undefined) return outcome
    const keyBytes = hash(mechanism, storedKey).length
    if (storedKey.length !== keyBytes || serverKey.length !== keyBytes)
      return refused('UNACCEPTABLE_CREDENTIAL', 'A key has the wrong length')
  }
  return done
}

function validate({ image }: ControllerState, change: Change): Outcome {
  if (!hasScram(image.metadataVersion)) return refused('UNSUPPORTED_VERSION', 'The current metadata.version does not support SCRAM')
  if (change.name === '') return refused('UNACCEPTABLE_CREDENTIAL', 'Username must not be empty')
  if (scramMechanismOfType(change.mechanism) === undefined) return refused('UNSUPPORTED_SASL_MECHANISM', 'Unknown SCRAM mechanism')
  if (!('salt' in change)) {
    const exists = image.security.scramCredential(change.name, change.mechanism) !== undefined
    return exists ? done : refused('RESOURCE_NOT_FOUND', 'Attempt to delete a user credential that does not exist')
  }
  if (change.name === nodeCertificateUser) return refused('UNACCEPTABLE_CREDENTIAL', `The name ${change.name} is reserved for nodes`)
  if (change.iterations < iterationsMin) return refused('UNACCEPTABLE_CREDENTIAL', 'Too few iterations')
  if (change.iterations > iterationsMax) return refused('UNACCEPTABLE_CREDENTIAL', 'Too many iterations')
  return change.saltedPassword.length === 0 ? refused('UNACCEPTABLE_CREDENTIAL', 'Salted password must not be empty') : done
}

function addRecord(change: Change, keys: Keys, out: RecordBatch): void {
  const { name, mechanism } = change
  if (!('salt' in change)) return out.add('removeUserScramCredential', { name, mechanism })
  const known = scramMechanismOfType(mechanism)
  assert(known !== undefined, 'the SCRAM mechanism was not validated')
  out.add('userScramCredential', {
    name,
    mechanism,
    salt: change.salt,
    ...(keys ?? storedKeysOf(known, change.saltedPassword)),
    iterations: change.iterations,
  })
}
