// The SCRAM users of a backup. Their keys leave this file only encrypted, or in a request to the cluster.
import { chunked } from '../../base/grouped.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, brokerError, check } from '../../network/client/admin-error.ts'
import { decrypt, encrypt, type Encrypted } from '../../network/security/passphrase-encryption.ts'
import { apis } from '../../protocol/apis.ts'
import { decode, encode } from '../../protocol/codec.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { importScramUsersRequest, type ScramUser } from '../../protocol/messages/scram-transfer.ts'
import { awaitPropagation } from '../propagation.ts'

const nonceBytes = 12
const usersPerRequestMax = 1_000

/** The plain text is the body of an ImportScramUsers request of version 0. */
export async function exportUsers(client: AdminClient, passphrase: string, previousSalt?: string): Promise<Encrypted> {
  const { errorCode, users } = await client.toAny(apis.exportScramUsers, {})
  if (errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    throw new AdminError(
      'CLUSTER_AUTHORIZATION_FAILED',
      'Only a super user may export credentials, also without an authorizer. Log in as one, or add your principal to super.users on every broker and restart the brokers one at a time.',
    )
  check(errorCode, 'export the users')
  const random = (): Buffer => Buffer.from(client.randomUuid(), 'base64url')
  const salt = previousSalt === undefined ? random() : Buffer.from(previousSalt, 'base64')
  return encrypt(encode(importScramUsersRequest, 0, { users }), passphrase, salt, random().subarray(0, nonceBytes))
}

export function decryptUsers(users: Encrypted, passphrase: string | undefined): readonly ScramUser[] {
  const remedy = 'Pass --passphrase-file with the passphrase of the backup, or pass --skip-users.'
  if (!passphrase) throw new AdminError('INVALID_ARGUMENT', `The backup has encrypted users. ${remedy}`)
  const plain = decrypt(users, passphrase)
  if (plain === null) throw new AdminError('INVALID_ARGUMENT', `The passphrase does not decrypt the users of the backup. ${remedy}`)
  return decode(importScramUsersRequest, 0, plain).users
}

/** A user that exists is left as it is. Returns the reason for each user that the cluster refuses. */
export async function importUsers(client: AdminClient, users: readonly ScramUser[]): Promise<string[]> {
  const refusals: string[] = []
  let last: string | undefined
  for (const chunk of chunked(users, usersPerRequestMax)) {
    const response = await client.toController(
      apis.importScramUsers,
      { users: chunk },
      { errorCodes: (it) => it.users.map((user) => user.errorCode) },
    )
    for (const { name, errorCode, errorMessage } of response.users) {
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.DUPLICATE_RESOURCE) last = name
      else {
        const error = brokerError(errorCode, `restore user ${name}`, errorMessage)
        if (errorCode !== ErrorCode.UNACCEPTABLE_CREDENTIAL) throw error
        refusals.push(error.message)
      }
    }
  }
  if (last === undefined) return refusals
  const body = { users: [{ name: last }] }
  await awaitPropagation(client, async (broker, attempt) => {
    const { results } = await client.toBroker(broker, apis.describeUserScramCredentials, body, attempt)
    return results.every((it) => it.errorCode !== ErrorCode.RESOURCE_NOT_FOUND)
  })
  return refusals
}
