import { quoted } from '../../base/log-text.ts'
import type { NodeId } from '../../base/units.ts'
import { signOnKeys } from '../../config/tables/sign-on.ts'
import { WILDCARD, WILDCARD_PRINCIPAL } from '../../network/security/acls/acl.ts'
import { groupPrefix } from '../../network/security/principal.ts'
import type { AclBinding } from '../acl-bindings.ts'
import { isGroupDenial, isSetIn } from '../group-acls.ts'
import type { Finding } from './findings.ts'

type Settings = ReadonlyMap<string, string>

const namedAclsMax = 10
const [groupsKey, prefixKey, clientKey] = [signOnKeys.groupsClaim.name, signOnKeys.principalPrefix.name, signOnKeys.clientId.name]
const sharedKeys = [groupsKey, prefixKey, clientKey, 'sasl.oauthbearer.expected.issuer', 'sasl.oauthbearer.expected.audience']

const warning = (code: string, message: string, remedy: string): Finding => ({ level: 'warning', code, brokerId: null, message, remedy })

/** ACLs that can match nobody, and the risks of single sign-on. Pure. */
export function accessFindings(brokers: ReadonlyMap<NodeId, Settings>, acls: readonly AclBinding[]): Finding[] {
  const all = [...brokers.values()]
  const isSet = (key: string): boolean => all.some((it) => isSetIn(it, key))
  const hasGroups = isSet(groupsKey)
  const findings = [...Map.groupBy(acls, (it) => unmatchedRemedy(it, hasGroups))].flatMap(([remedy, unmatched]) =>
    remedy === null ? [] : [warning('acl-matches-nobody', `These ACLs can match nobody: ${labelsOf(unmatched)}.`, remedy)],
  )
  if (!hasGroups && !isSet(clientKey)) return findings
  for (const key of sharedKeys) {
    const valuesOf = (settings: Settings): string[] => [...settings].flatMap(([name, value]) => (name.endsWith(key) ? [value] : []))
    const byValue = [...Map.groupBy([...brokers], ([, settings]) => [...new Set(valuesOf(settings))].sort().join(' '))]
    if (byValue.length === 1) continue
    const values = byValue.map(([value, same]) => `${value === '' ? 'no value' : quoted(value)} on ${same.map(([id]) => id).join(', ')}`)
    const message = `A user's rights depend on the broker, because ${key} has ${values.join(', and ')}.`
    findings.push(warning('sign-on-differs', message, 'Give all brokers the same release and value.'))
  }
  if (!isSet(prefixKey)) {
    const message = 'A token whose subject is the name of a super user or a node gets all its rights.'
    findings.push(warning('token-names-unprefixed', message, `Set ${prefixKey}=oidc:, and rename token users in ACLs and quotas.`))
  }
  const open = acls.filter((it) => it.principal === WILDCARD_PRINCIPAL && it.permission === 'ALLOW')
  if (open.length > 0) {
    const message = `These ACLs apply to everyone who can get a token from the identity provider: ${labelsOf(open)}.`
    findings.push(warning('acl-allows-all-tokens', message, 'Replace them with ACLs for groups, or limit who gets the audience.'))
  }
  return findings
}

/** Null if the ACL can match. */
function unmatchedRemedy(acl: AclBinding, hasGroups: boolean): string | null {
  const { principal } = acl
  if (!/^(?:User|Group):./s.test(principal)) return 'Write the principal as User:NAME or Group:NAME, in this letter case.'
  if (!principal.startsWith(groupPrefix)) return null
  if (isGroupDenial(acl)) return 'Groups only allow. Narrow the ALLOW ACLs, or deny single users.'
  if (principal === groupPrefix + WILDCARD) return `Groups have no wildcard. Name each group, or use ${WILDCARD_PRINCIPAL}.`
  return hasGroups ? null : `Set ${groupsKey}, so that tokens have groups.`
}

function labelsOf(acls: readonly AclBinding[]): string {
  const labels = [...new Set(acls.map((it) => `${it.permission} ${quoted(it.principal)} on ${it.resourceType} ${quoted(it.resourceName)}`))]
  return labels.slice(0, namedAclsMax).join(', ') + (labels.length > namedAclsMax ? ` and ${labels.length - namedAclsMax} more` : '')
}
