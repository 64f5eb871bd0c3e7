import { deleteCredential, listUsers, setPassword } from '../../admin/users.ts'
import { scramMechanisms } from '../../network/security/sasl/scram-credential.ts'
import type { ScramMechanism } from '../../network/security/sasl/scram-keys.ts'
import { CommandError, type Context, usageError } from './context.ts'
import { table } from './output.ts'
import { readPassword } from './password.ts'

interface UserFlags {
  readonly mechanism?: ScramMechanism
  readonly dryRun: boolean
}

export interface CreateFlags extends UserFlags {
  readonly passwordFile?: string
  readonly iterations: number
}

export interface DeleteFlags extends UserFlags {
  readonly ifExists?: boolean
}

export async function list(context: Context): Promise<void> {
  const credentials = await listUsers(context.client)
  context.print(credentials, () =>
    table(
      ['USER', 'MECHANISM', 'ITERATIONS'],
      credentials.map((it) => [it.user, it.mechanism, it.iterations]),
    ),
  )
}

export async function create(context: Context, user: string, { mechanism, iterations, passwordFile, dryRun }: CreateFlags): Promise<void> {
  if (user.startsWith('User:')) throw usageError(`Pass the name without the principal type: ${user.slice('User:'.length)}.`)
  const existing = (await listUsers(context.client, user)).map((it) => it.mechanism)
  // Changing all of the user's credentials leaves none with the old password.
  const mechanisms = mechanism !== undefined ? [mechanism] : existing.length > 0 ? existing : scramMechanisms
  const credentials = mechanisms.map((it) => ({ user, mechanism: it, iterations }))
  if (!dryRun) {
    const password = await readPassword(context, user, passwordFile)
    for (const credential of credentials) await setPassword(context.client, credential, password)
  }
  const [done, planned] = existing.length > 0 ? ['Changed the password of', 'Would change the password of'] : ['Created', 'Would create']
  context.print(credentials, () => [`${dryRun ? planned : done} user ${user} (${mechanisms.join(', ')}).`])
}

export async function remove(context: Context, user: string, { mechanism, ifExists = false, dryRun }: DeleteFlags): Promise<void> {
  const credentials = (await listUsers(context.client, user)).filter((it) => mechanism === undefined || it.mechanism === mechanism)
  if (credentials.length === 0) {
    const message = mechanism === undefined ? `User ${user} does not exist.` : `User ${user} has no ${mechanism} credential.`
    if (!ifExists) throw new CommandError(message)
    return context.print([], () => [message])
  }
  const subject = `user ${user} (${credentials.map((it) => it.mechanism).join(', ')})`
  if (!dryRun) {
    await context.confirm(`Delete ${subject}?`, { optional: true })
    for (const credential of credentials) await deleteCredential(context.client, credential)
  }
  context.print(credentials, () => [`${dryRun ? 'Would delete' : 'Deleted'} ${subject}.`])
}
