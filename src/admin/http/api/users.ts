import * as v from 'valibot'
import { hasAuthorizer } from '../../../config/authorizer-configs.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { iterationsMin } from '../../../network/security/sasl/scram-keys.ts'
import { listAcls } from '../../acls.ts'
import { deleteCredentials, listUsers, planPassword, setPasswords, type UserCredential } from '../../users.ts'
import { commandLine, withOperand } from './command.ts'
import type { RequestContext } from './context.ts'
import { ApiError } from './errors.ts'
import { uninterrupted } from './maintenance-clients.ts'
import { requireAlterCluster, requireLoginIfSecured } from './permissions.ts'
import { change, described, protocolText, route, type Shape } from './route.ts'

const passwordLengthMax = 1_024

const userParams = v.object({ user: protocolText })
/** The default message for another type would quote the value. */
const password = v.pipe(v.string('It must be a string'), v.minLength(1), v.maxLength(passwordLengthMax))
const changedUser = v.object({ name: v.string() })

const userList = v.object({
  users: v.array(v.object({ name: v.string(), mechanisms: v.array(v.string()) })),
  isScramEnabled: described(v.boolean(), 'Whether a listener of this broker accepts SCRAM logins.'),
})
export type UserList = Shape<typeof userList>

const userImpact = v.object({ command: v.string(), exists: v.boolean(), warnings: v.array(v.string()) })
export type UserImpact = Shape<typeof userImpact>

async function credentialsOf(admin: AdminClient, user: string): Promise<UserCredential[]> {
  const credentials = await listUsers(admin, user)
  if (credentials.length === 0) throw new ApiError(404, 'RESOURCE_NOT_FOUND', `User ${user} does not exist.`)
  return credentials
}

function lockOutWarnings({ caller, broker }: RequestContext, user: string): string[] {
  const { interBroker, controller } = broker.security.sasl
  const warnings: string[] = []
  if ([interBroker, controller].some((it) => it !== null && 'username' in it && it.mechanism !== 'PLAIN' && it.username === user))
    warnings.push('This broker logs in to other nodes as this user. Its new connections will fail, which can stop replication.')
  if (user === caller.user)
    warnings.push(
      'You are logged in as this user. Your logins with the present password will end, and so will a rebalance that you started.',
    )
  return warnings
}

export const userRoutes = [
  route({
    id: 'listUsers',
    method: 'GET',
    path: '/users',
    summary: 'List the SCRAM users.',
    response: userList,
    async handle({ admin, broker }) {
      const byUser = Map.groupBy(await listUsers(admin), (it) => it.user)
      const mechanisms = [...broker.security.sasl.listeners.values()].flatMap((it) => it.mechanisms)
      return {
        users: Array.from(byUser, ([name, own]) => ({ name, mechanisms: own.map((it) => it.mechanism) })),
        isScramEnabled: mechanisms.some((it) => it.name.startsWith('SCRAM-')),
      }
    },
  }),
  change({
    id: 'setPassword',
    method: 'PUT',
    path: '/users/{user}',
    summary: 'Create a SCRAM user with both mechanisms, or change the password of each mechanism that it has.',
    params: userParams,
    body: v.strictObject({ password }),
    guard: requireLoginIfSecured,
    impact: userImpact,
    response: changedUser,
    async preview(context, { params: { user } }) {
      requireAlterCluster(context, 'set a password')
      const { exists, credentials } = await planPassword(context.admin, user)
      const iterations = Math.max(...credentials.map((it) => it.iterations))
      const options = iterations === iterationsMin ? [] : ['--iterations', String(iterations)]
      const command = commandLine(context, ['user', 'create', ...withOperand(user, options)])
      return { command, exists, warnings: exists ? lockOutWarnings(context, user) : [] }
    },
    async apply(context, { params: { user }, body }) {
      const { credentials } = await planPassword(context.admin, user)
      // Each mechanism takes one request. The end of the HTTP request must not leave one of them with the old password.
      await uninterrupted(context, (admin) => setPasswords(admin, credentials, body.password))
      return { name: user }
    },
  }),
  change({
    id: 'deleteUser',
    method: 'DELETE',
    path: '/users/{user}',
    summary: "Delete a user's SCRAM credentials, and close their connections. Its ACLs remain.",
    params: userParams,
    guard: requireLoginIfSecured,
    impact: userImpact,
    response: changedUser,
    async preview(context, { params: { user } }) {
      const { admin, node } = context
      requireAlterCluster(context, 'delete a user')
      await credentialsOf(admin, user)
      const warnings = lockOutWarnings(context, user)
      if (hasAuthorizer(node.config) && (await listAcls(admin, [{ principal: `User:${user}` }])).length > 0)
        warnings.push('The ACLs of this user remain, and will apply to a new user of the same name.')
      return { command: commandLine(context, ['user', 'delete', ...withOperand(user)]), exists: true, warnings }
    },
    async apply(context, { params: { user } }) {
      const credentials = await credentialsOf(context.admin, user)
      await uninterrupted(context, (admin) => deleteCredentials(admin, credentials))
      return { name: user }
    },
  }),
]
