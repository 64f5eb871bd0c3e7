import { anyList, between, boolean, className, int, list, long, oneOfAnyCase, password, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** SASL/OAUTHBEARER. */
export const oauthRows: readonly ConfigKey[] = [
  boolean('sasl.oauthbearer.allow.unverified.audience', false, 'medium', {
    does: 'Makes `sasl.oauthbearer.expected.audience` optional. Without that key, tokens issued for other services are accepted.',
  }),
  boolean('sasl.oauthbearer.allow.unverified.issuer', false, 'medium', {
    does: 'Makes `sasl.oauthbearer.expected.issuer` optional. Without that key, tokens of every issuer that uses the signing keys are accepted.',
  }),
  string('sasl.oauthbearer.assertion.algorithm', 'RS256', 'medium', { valid: oneOfAnyCase('ES256', 'RS256') }),
  string('sasl.oauthbearer.assertion.claim.aud', null, 'medium'),
  int('sasl.oauthbearer.assertion.claim.exp.seconds', 300, 'low', { valid: between(0, 86400) }),
  string('sasl.oauthbearer.assertion.claim.iss', null, 'medium'),
  boolean('sasl.oauthbearer.assertion.claim.jti.include', false, 'medium'),
  int('sasl.oauthbearer.assertion.claim.nbf.seconds', 60, 'low', { valid: between(0, 3600) }),
  string('sasl.oauthbearer.assertion.claim.sub', null, 'medium'),
  string('sasl.oauthbearer.assertion.file', null, 'medium'),
  string('sasl.oauthbearer.assertion.private.key.file', null, 'medium'),
  password('sasl.oauthbearer.assertion.private.key.passphrase', null, 'medium'),
  string('sasl.oauthbearer.assertion.template.file', null, 'medium'),
  string('sasl.oauthbearer.client.credentials.client.id', null, 'medium', {
    does: 'Client id with which this node gets its own tokens. Overrides the JAAS option `clientId`.',
  }),
  password('sasl.oauthbearer.client.credentials.client.secret', null, 'medium', {
    does: 'Client secret with which this node gets its own tokens. Overrides the JAAS option `clientSecret`.',
  }),
  int('sasl.oauthbearer.clock.skew.seconds', 30, 'low', { does: "Tolerance for a token's `exp` and `nbf` claims." }),
  list('sasl.oauthbearer.expected.audience', '', 'high', {
    does: "A token's `aud` claim must contain one of these values. Required for OAUTHBEARER by default.",
    valid: anyList({ empty: true }),
  }),
  string('sasl.oauthbearer.expected.issuer', null, 'high', {
    does: "A token's `iss` claim must have this value. Required for OAUTHBEARER by default.",
  }),
  long('sasl.oauthbearer.jwks.endpoint.refresh.ms', 3600000, 'low', { does: 'Age at which the next login reloads the signing keys.' }),
  long('sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms', 10000, 'low', {
    does: 'Longest backoff after a failed request for the signing keys.',
  }),
  long('sasl.oauthbearer.jwks.endpoint.retry.backoff.ms', 100, 'low', {
    does: 'First backoff after a failed request for the signing keys.',
  }),
  string('sasl.oauthbearer.jwks.endpoint.url', null, 'medium', {
    does: "URL of the identity provider's signing keys. Required for OAUTHBEARER.",
  }),
  className('sasl.oauthbearer.jwt.retriever.class', 'org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever', 'medium'),
  className('sasl.oauthbearer.jwt.validator.class', 'org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator', 'medium'),
  string('sasl.oauthbearer.scope', null, 'medium', { does: 'Scope that this node requests for its own tokens.' }),
  string('sasl.oauthbearer.scope.claim.name', 'scope', 'low', {
    does: "Claim with a token's scopes. It must be a string or a list of strings, and does not affect authorization.",
  }),
  string('sasl.oauthbearer.sub.claim.name', 'sub', 'low', { does: 'Claim with the user name.' }),
  string('sasl.oauthbearer.token.endpoint.url', null, 'medium', { does: 'URL at which this node gets tokens to log in to other nodes.' }),
]
