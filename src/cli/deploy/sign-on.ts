// Turns the --oidc options into ordinary settings, so that plans, rollbacks and `recover directory` cover them.
// A test compares the chart's settings with them.
import { adminClusterOperations } from '../../admin/resources/admin-group.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import { loginModules } from '../../config/jaas-lookup.ts'
import { nodeListenerValues } from '../../config/node-listener-values.ts'
import { isProtectedUrl } from '../../config/oauth-settings.ts'
import { discoveryUrlOf } from '../../config/oauth-validator-settings.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { signOnKeys } from '../../config/tables/sign-on.ts'
import { groupPrefix } from '../../network/security/principal.ts'
import { usageProblem } from '../../node/exit-codes.ts'
import { readUserText } from '../../node/user-files.ts'
import { certificatesText, readCertificates } from './authority.ts'
import type { SignOnFlags } from './sign-on-options.ts'

const onClient = (name: string): string => `listener.name.client.${name}`
const mechanismsKey = 'sasl.enabled.mechanisms'
const keys = {
  issuer: onClient('sasl.oauthbearer.expected.issuer'),
  audience: onClient('sasl.oauthbearer.expected.audience'),
  jaas: onClient('oauthbearer.sasl.jaas.config'),
  discoveryUrl: onClient(signOnKeys.discoveryUrl.name),
  groupsClaim: onClient(signOnKeys.groupsClaim.name),
  prefix: onClient(signOnKeys.principalPrefix.name),
  clientId: signOnKeys.clientId.name,
  clientSecret: signOnKeys.clientSecret.name,
  token: signOnKeys.token.name,
  adminGroup: signOnKeys.adminGroup.name,
}

interface Changes {
  /** Each is NAME=VALUE. */
  readonly set: readonly string[]
  readonly unset: readonly string[]
}

export function hasSignOnFlags(flags: SignOnFlags): boolean {
  return Object.keys(flags).some((it) => it.startsWith('oidc'))
}

/** `nodes` has the present settings of each node. Once sign-on is enabled, an omitted option keeps its value. @throws StartProblem */
export function signOnChanges(flags: SignOnFlags, nodes: readonly ConfigLayer[]): Changes {
  const listeners = nodes.map((it) => nodeListenerValues(it, 'CLIENT')).filter((it) => it.has(mechanismsKey))
  const mechanisms = [...new Set(listeners.flatMap((it) => it.list(mechanismsKey)))]
  const isEnabled = nodes.some((it) => it.has(keys.adminGroup))
  if (!isEnabled && mechanisms.includes('OAUTHBEARER'))
    throw usageProblem([
      'The listener CLIENT has its own OAUTHBEARER settings. The --oidc options would rename its users, who would lose their ACLs and quotas.',
      `Use --set or --unset with ${keys.clientId} and ${keys.groupsClaim}, and give the group its rights with "odradek acl create".`,
    ])
  if (flags.oidcDisable === true) return isEnabled ? disabling(nodes, mechanisms) : { set: [], unset: [] }
  if (mechanisms.length === 0)
    throw usageProblem('Single sign-on needs TLS, logins and ACLs, but this cluster was created with --insecure.')
  const { oidcIssuer: issuer, oidcAudience: audience, oidcClientId: clientId, oidcAdminGroup: group, oidcCa: ca } = flags
  checkFlags(flags, isEnabled)
  const isSameIssuer = isEnabled && nodes.every((it) => issuer === undefined || it.get(keys.issuer) === issuer)
  const secret = secretChanges(flags.oidcClientSecretFile, nodes, isSameIssuer)
  const values = {
    [onClient(mechanismsKey)]: [...new Set([...mechanisms, 'OAUTHBEARER'])].join(','),
    [keys.jaas]: isEnabled && ca === undefined ? undefined : jaasEntry(ca),
    [keys.issuer]: issuer,
    [keys.audience]: audience,
    // The same issuer keeps a URL that was set by hand, such as an internal one.
    [keys.discoveryUrl]: flags.oidcDiscoveryUrl ?? (isSameIssuer ? undefined : discoveryUrlOf(issuer ?? null)),
    [keys.groupsClaim]: flags.oidcGroupsClaim ?? (isEnabled ? undefined : '/groups'),
    [keys.prefix]: isEnabled ? undefined : 'oidc:',
    [keys.clientId]: clientId,
    [keys.token]: flags.oidcToken,
    [keys.adminGroup]: group,
  }
  const set = Object.entries(values).flatMap(([name, value]) => (typeof value === 'string' ? `${name}=${value}` : []))
  return { set: [...set, ...secret.set], unset: secret.unset }
}

function checkFlags(flags: SignOnFlags, isEnabled: boolean): void {
  const { oidcIssuer: issuer, oidcAudience: audience, oidcDiscoveryUrl: url, oidcToken: token = 'access' } = flags
  const required = Object.entries({ issuer, audience, 'client-id': flags.oidcClientId, 'admin-group': flags.oidcAdminGroup })
  const missing = required.filter(([, it]) => (it === undefined ? !isEnabled : it.trim() === '')).map(([name]) => `--oidc-${name}`)
  if (missing.length > 0) throw usageProblem(`Single sign-on needs a value for ${missing.join(', ')}.`)
  if (issuer !== undefined && (discoveryUrlOf(issuer) === null || /[\s?#]|\/\.well-known\//.test(issuer)))
    throw usageProblem("--oidc-issuer must be the https URL in the tokens' iss claim, such as https://login.example.com/realms/main.")
  if (url !== undefined && !isProtectedUrl(url))
    throw usageProblem(
      '--oidc-discovery-url must be an https URL, such as https://idp.internal/realms/main/.well-known/openid-configuration.',
    )
  if (token !== 'access' && token !== 'id') throw usageProblem('--oidc-token must be access or id.')
}

/** The secret comes from a file, because the process list and the shell's history would show an argument. An empty path removes it. */
function secretChanges(path: string | undefined, nodes: readonly ConfigLayer[], isSameIssuer: boolean): Changes {
  const hasSecret = nodes.some((it) => it.has(keys.clientSecret) && it.has(keys.issuer))
  if (path === undefined && hasSecret && !isSameIssuer)
    throw usageProblem('Brokers would send the present client secret to the new issuer. Pass --oidc-client-secret-file, with "" for none.')
  if (path === undefined || path === '') return { set: [], unset: path === '' && hasSecret ? [keys.clientSecret] : [] }
  const secret = readUserText(path, 'the client secret').trim()
  if (secret === '' || /[\r\n]/.test(secret)) throw usageProblem(`Expected the client secret as the only line of ${path}.`)
  return { set: [`${keys.clientSecret}=${secret}`], unset: [] }
}

function disabling(nodes: readonly ConfigLayer[], mechanisms: readonly string[]): Changes {
  const { scope, parameters, sessionMs, logoutUrl, proxy } = signOnKeys
  const names = [...Object.values(keys), scope.name, parameters.name, sessionMs.name, logoutUrl.name, onClient(proxy.name)]
  const unset = names.filter((name) => nodes.some((it) => it.has(name)))
  const rest = mechanisms.filter((it) => it !== 'OAUTHBEARER').join(',')
  const isInherited = nodes.every((it) => (it.get(mechanismsKey) ?? rest) === rest)
  return isInherited ? { set: [], unset: [...unset, onClient(mechanismsKey)] } : { set: [`${onClient(mechanismsKey)}=${rest}`], unset }
}

/** The certificates are inline, so the hosts need no further file. An empty path selects the public CAs again. */
function jaasEntry(caPath = ''): string {
  if (caPath === '') return `${loginModules.oauthBearer} required;`
  const pem = certificatesText(readCertificates(caPath)).trim().replace(/\s+/g, ' ')
  return `${loginModules.oauthBearer} required ssl.truststore.type="PEM" ssl.truststore.certificates="${pem}";`
}

/** For hosts that are installed without `odradek deploy`. */
export function adminAclCommands(group: string): string[] {
  const create = `  odradek acl create --allow-principal ${shellQuoted(groupPrefix + group)}`
  const operations = adminClusterOperations.map((it) => `--operation ${it.toLowerCase().replaceAll('_', '-')}`)
  return [`${create} --topic "*" --group "*" --transactional-id "*"`, `${create} --cluster ${operations.join(' ')}`]
}
