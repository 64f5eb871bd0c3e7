import { superUsersOf } from './authorizer-configs.ts'
import { consoleListenerOf } from './console-configs.ts'
import { nodeListenerValues } from './node-listener-values.ts'
import { isProtectedUrl } from './oauth-settings.ts'
import type { ConfigLayer, ReportProblem } from './primitives.ts'
import type { ServerConfig } from './server-config.ts'
import { signOnKeys } from './tables/sign-on.ts'

/** The login's protection depends on the values that the page gives them. */
const reservedParameters = /^(?:client_(?:id|secret)|redirect_uri|response_(?:type|mode)|scope|state|nonce|code_challenge(?:_method)?)$/

/** The checks that span the listeners, the authorizer and the console. */
export function checkSignOn(config: ServerConfig, report: ReportProblem, warn: ReportProblem): void {
  const validators = [...config.sasl.listeners.values()].flatMap(({ mechanisms }) =>
    mechanisms.flatMap((it) => (it.name === 'OAUTHBEARER' ? [it.validator] : [])),
  )
  const group = superUsersOf(config.staticConfig).find((it) => it.startsWith('Group:'))
  // Without a groups claim, a file with such an entry must keep working.
  const onGroup = validators.some((it) => it.groupsClaim !== null) ? report : warn
  if (group !== undefined) onGroup('super.users', `has the entry "${group}", but a group cannot be a super user; remove it, and use ACLs`)
  checkGeneratedSignOn(config.staticConfig, report)

  const { signOn } = config.console
  if (signOn === null) return
  const reserved = [...new URLSearchParams(signOn.parameters).keys()].find((it) => reservedParameters.test(it))
  if (reserved !== undefined) report(signOnKeys.parameters.name, `must not set ${reserved}; remove it`)
  if (!signOn.scope.split(' ').includes('openid')) report(signOnKeys.scope.name, 'must include openid; separate the scopes with spaces')
  if (signOn.logoutUrl !== null && !isProtectedUrl(signOn.logoutUrl)) report(signOnKeys.logoutUrl.name, 'must be an https URL')
  const listener = consoleListenerOf(config)
  if ('problem' in listener) return
  const { name } = listener.value
  const validator = validators.find((it) => it.listener === name)
  if (validator === undefined || validator.discoveryUrl === null)
    warn(
      signOnKeys.clientId.name,
      `has no effect until the console's listener ${name} enables OAUTHBEARER, with an https URL as sasl.oauthbearer.expected.issuer`,
    )
}

/** The set-up of `odradek deploy init`, `odradek deploy` and the chart. */
function checkGeneratedSignOn(layer: ConfigLayer, report: ReportProblem): void {
  const values = nodeListenerValues(layer, 'CLIENT', 'OAUTHBEARER')
  const { adminGroup, discoveryUrl, groupsClaim, principalPrefix } = signOnKeys
  const group = values.text(adminGroup.name)
  if (group === null) return
  if (/^(?:\*$|Group:)/.test(group)) report(adminGroup.name, 'must be the name of one group, without "Group:"')
  for (const { name } of [groupsClaim, principalPrefix])
    if (values.text(name) === null) report(values.sourceOf(name), `is required on listener CLIENT, because ${adminGroup.name} is set`)
  const [keysUrl, allowEveryone] = ['sasl.oauthbearer.jwks.endpoint.url', 'allow.everyone.if.no.acl.found']
  // Without this key, Kafka, which ignores the principal prefix, refuses to start.
  if (values.text(keysUrl) !== null)
    report(
      values.sourceOf(keysUrl),
      `would let a token take any user's name after a rollback; on listener CLIENT, use listener.name.client.${discoveryUrl.name} instead`,
    )
  if (layer.get(allowEveryone)?.trim().toLowerCase() === 'true')
    report(
      allowEveryone,
      "would stop working, because the administrators' group gets ACLs on all topics; give the clients ACLs, and remove it",
    )
}
