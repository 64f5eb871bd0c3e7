import { messageOf } from '../../../base/log-text.ts'
import type { Millis } from '../../../base/units.ts'
import type { ConsoleConfig } from '../../../config/server-config.ts'
import type { JwtValidator } from '../../../network/server/oauth/jwt-validator.ts'
import type { SignOnView } from './session-view.ts'

/** A provider that does not respond delays the login form by at most this time. */
const discoveryWaitMsMax: Millis = 1_000

/** The settings with which the page starts a login. Undefined without single sign-on. */
export async function signOnView(config: ConsoleConfig, validator: JwtValidator | null): Promise<SignOnView | undefined> {
  const { signOn, sessionIdleMs, sessionMaxMs } = config
  const metadata = validator?.metadata ?? null
  const issuer = validator?.settings.issuer ?? null
  if (signOn === null || metadata === null || issuer === null) return undefined
  const found = (await metadata.getWithin(discoveryWaitMsMax))?.published
  const { clientId, scope, parameters } = signOn
  const view = { clientId, scope, parameters, sessionIdleMs, sessionMaxMs, issuer, logoutUrl: signOn.logoutUrl ?? undefined }
  if (found?.authorization_endpoint !== undefined && found.token_endpoint !== undefined)
    return { ...view, provider: { ...found, jwks_uri: undefined }, problem: null }
  const cause = found === undefined ? messageOf(metadata.lastError ?? 'no response yet') : 'it has no authorization or token endpoint'
  return { ...view, provider: null, problem: `The broker cannot use the identity provider's OpenID configuration: ${cause}.` }
}

/** The page asks the issuer whether the provider is up. */
export function signOnOrigins({ issuer }: SignOnView): string[] {
  return URL.canParse(issuer) ? [new URL(issuer).origin] : []
}
