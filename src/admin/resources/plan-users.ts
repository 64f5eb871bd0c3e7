// Plans the credentials and ACLs of declared users, and the ACLs of groups.
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { groupPrefix } from '../../network/security/principal.ts'
import { scramMechanisms } from '../../network/security/sasl/scram-credential.ts'
import { iterationsMin } from '../../network/security/sasl/scram-keys.ts'
import { abbreviated } from '../abbreviated.ts'
import type { AclBinding } from '../acl-bindings.ts'
import { aclsIfEnforced, createAcls, deleteAcls, keyOf } from '../acls.ts'
import { isOnCluster } from '../node-rights.ts'
import { deleteCredentials, listUsers, setPasswords, type UserCredential } from '../users.ts'
import { AccessReader } from './access-reader.ts'
import type { DeclaredUser, Resources } from './declared.ts'
import { checkLockOut } from './lock-out.ts'
import { checkEntry } from './plan-settings.ts'
import type { Draft } from './step.ts'

export interface AccessOptions {
  /** Without an authorizer, ACLs cause a warning instead of an error. Without SCRAM as well, users do too. */
  readonly skipsUnenforced?: boolean | undefined
  /** Sets the passwords that cannot be compared. */
  readonly resetPasswords?: boolean | undefined
  /** Reads, compares and sets no password. */
  readonly skipPasswords?: boolean | undefined
  /** A password that cannot be read is then drift, not an error. */
  readonly dryRun?: boolean | undefined
  /** For the comparison after the steps, which tries no login and repeats no check. */
  readonly isRecheck?: boolean | undefined
}

type Grantee = DeclaredUser & { readonly principal: string; readonly isGroup?: true }

export async function planUsers(client: AdminClient, draft: Draft, resources: Resources, options: AccessOptions): Promise<void> {
  const declared = [
    ...(resources.users ?? []).map((it): Grantee => ({ ...it, principal: `User:${it.name}` })),
    ...(resources.groups ?? []).map((it): Grantee => ({
      ...it,
      name: groupPrefix + it.name,
      principal: groupPrefix + it.name,
      isGroup: true,
    })),
  ]
  const users = declared.filter((it) => it.absent !== true || it.ifExists === undefined)
  if (users.length === 0) return
  const reader = new AccessReader(client)
  const before = await aclsIfEnforced(client)
  if (before === null) {
    const skipsUsers = options.skipsUnenforced === true && !(await reader.hasScram())
    const skipped = users.filter((it) => skipsUsers || (it.acls ?? []).length > 0)
    const names = abbreviated(skipped.map((it) => it.name))
    if (skipped[0] !== undefined && options.skipsUnenforced !== true)
      draft.refuse(skipped[0], `The cluster has no authorizer for the ACLs of ${names}. Set authorizer.class.name on every node.`)
    else if (skipped.length > 0)
      draft.warnings.push(
        `The cluster has no authorizer, so ${skipsUsers ? 'these users and their ACLs' : 'the ACLs of these users'} are skipped: ${names}.`,
      )
    if (skipsUsers) return
  }
  const start = draft.steps.length
  const withLogin = users.filter((it) => it.isGroup !== true && (it.absent === true || it.password !== undefined))
  const credentials = Map.groupBy(withLogin.length > 0 ? await listUsers(client) : [], (it) => it.user)
  for (const user of withLogin) await planCredentials(reader, draft, user, credentials.get(user.name) ?? [], options)
  const skipped = options.skipPasswords === true ? withLogin.filter((it) => it.absent !== true).map((it) => it.name) : []
  if (skipped.length > 0) draft.warnings.push(`This plan skips the passwords of ${abbreviated(skipped)}.`)
  const after = before === null ? [] : planAcls(draft, users, before)
  const first = draft.steps[start]
  if (first === undefined || options.isRecheck === true) return
  // All of these steps need the same right.
  draft.steps[start] = { ...first, validate: () => reader.checkMayAlter() }
  await checkLockOut(reader, draft, resources, before ?? [], after)
}

async function planCredentials(
  reader: AccessReader,
  draft: Draft,
  user: DeclaredUser,
  present: readonly UserCredential[],
  options: AccessOptions,
): Promise<void> {
  const { name, place, ifExists } = user
  const subject = { kind: 'user', name, place, phase: 'credentials', details: [] } as const
  const exists = present.length > 0
  if (user.absent === true || user.password === undefined) {
    if (exists) draft.steps.push({ ...subject, action: 'delete', run: (client) => deleteCredentials(client, present) })
    return
  }
  if (exists && (options.isRecheck === true || ifExists === 'keep' || ifExists === 'grow')) return
  const compared = await comparePassword(reader, draft, { ...user, password: user.password }, present, options)
  if (compared === null) return
  const { matches, password } = compared
  // Each mechanism takes a request, so an interrupted run can leave one missing.
  const iterations = Math.max(iterationsMin, ...present.map((it) => it.iterations))
  const missing = exists && ifExists === 'set' ? [] : scramMechanisms.filter((it) => !present.some(({ mechanism }) => mechanism === it))
  const changed = [...(matches === true ? [] : present), ...missing.map((mechanism) => ({ user: name, mechanism, iterations }))]
  const run = (client: AdminClient) => setPasswords(client, changed, password())
  if (exists && matches !== true) {
    const isOwn = name === reader.scramUser
    if (isOwn) draft.warnings.push(`You are logged in as ${name}. Use the new password after this run.`)
    draft.steps.push({ ...subject, action: 'update', phase: isOwn ? 'own-password' : 'credentials', details: ['password'], run })
  } else if (changed.length > 0) draft.steps.push({ ...subject, action: 'create', details: missing, run })
}

/** Null if the credentials stay as they are. Otherwise `matches` is null for a password that is set without a comparison. */
async function comparePassword(
  reader: AccessReader,
  draft: Draft,
  { name, ifExists, password: read }: DeclaredUser & { readonly password: () => string },
  present: readonly UserCredential[],
  { skipPasswords = false, resetPasswords = false, dryRun = false }: AccessOptions,
): Promise<{ matches: boolean | null; password: () => string } | null> {
  const exists = present.length > 0
  const addDrift = (reason: string, remedy: string) => draft.drift.push({ kind: 'user', name, reason, remedy })
  if (skipPasswords) {
    if (!exists) addDrift(`User ${name} has no password yet.`, 'Apply the file without --skip-passwords.')
    return null
  }
  let password: string
  try {
    password = read()
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    if (dryRun) addDrift(error.message, 'Provide it, or pass --skip-passwords.')
    else draft.refuse({}, error.message)
    return dryRun && !exists ? { matches: false, password: read } : null
  }
  const matches = exists && (await reader.hasPassword(present, password))
  if (matches !== null || ifExists === 'set') return { matches, password: () => password }
  const reason = `Cannot compare the password of user ${name}: that needs a super user of Odradek, or a listener with SCRAM.`
  if (!resetPasswords) addDrift(`${reason} The user keeps its password.`, 'Pass --reset-passwords to set it, or --skip-passwords.')
  else if (dryRun) addDrift(`${reason} Each run sets it.`, 'To check for differences, pass --skip-passwords instead.')
  return resetPasswords ? { matches, password: () => password } : null
}

/** Returns all ACLs of the cluster after the steps. */
function planAcls(draft: Draft, users: readonly Grantee[], before: readonly AclBinding[]): AclBinding[] {
  const byPrincipal = Map.groupBy(before, (it) => it.principal)
  const push = (
    { name, place }: DeclaredUser,
    phase: `${'add' | 'remove'}-${'allow' | 'deny'}`,
    acls: AclBinding[],
    label = aclLabel,
  ): void => {
    const [action, change] = phase.startsWith('add') ? (['create', createAcls] as const) : (['delete', deleteAcls] as const)
    if (acls.length > 0)
      draft.steps.push({ kind: 'acls', name, place, action, phase, details: acls.map(label), run: (client) => change(client, acls) })
  }
  // Under allow.everyone.if.no.acl.found, the first ACL on the cluster shuts out all other principals, so one request creates them all.
  const isFirstOnCluster = before.some(isOnCluster) ? () => false : isOnCluster
  const changes = users.map((user) => {
    const present = byPrincipal.get(user.principal) ?? []
    const keeps = present.length > 0 && (user.ifExists === 'keep' || user.ifExists === 'grow')
    const wanted = user.absent === true ? [] : keeps ? present : (user.acls ?? present)
    const [added, removed] = [without(wanted, present), user.ifExists === undefined ? without(present, wanted) : []]
    const isNew = new Set(added.map(keyOf))
    for (const acl of keeps ? [] : (user.acls ?? []))
      checkEntry(draft, { kind: 'acls', name: user.name, place: user.place }, acl, !isNew.has(keyOf(acl)))
    for (const kind of ['deny', 'allow'] as const) {
      const isOfKind = (acl: AclBinding): boolean => acl.permission.toLowerCase() === kind
      push(
        user,
        `add-${kind}`,
        added.filter((it) => isOfKind(it) && !isFirstOnCluster(it)),
      )
      push(user, `remove-${kind}`, removed.filter(isOfKind))
    }
    if (user.isGroup !== true && user.absent === true && removed.some((it) => it.permission === 'DENY'))
      draft.warnings.push(
        `User ${user.name} loses its DENY ACLs. A login with a certificate, OAuth or PLAIN still works, and may gain rights.`,
      )
    return { added, removed }
  })
  const [added, removed] = [changes.flatMap((it) => it.added), changes.flatMap((it) => it.removed)]
  push({ name: 'on the cluster' }, 'add-allow', added.filter(isFirstOnCluster), (it) => `${it.principal}: ${aclLabel(it)}`)
  return [...without(before, removed), ...added]
}

/** It also drops duplicates, which overlapping roles cause. */
function without(acls: readonly AclBinding[], others: readonly AclBinding[]): AclBinding[] {
  const rest = new Map(acls.map((it) => [keyOf(it), it]))
  for (const it of others) rest.delete(keyOf(it))
  return [...rest.values()]
}

export function aclLabel({ permission, operation, resourceType, patternType, resourceName, host }: AclBinding): string {
  const resource = `${resourceType.toLowerCase()} ${patternType === 'PREFIXED' ? 'prefix ' : ''}${resourceName}`
  return `${permission} ${operation} on ${resource}${host === '*' ? '' : ` from ${host}`}`
}
