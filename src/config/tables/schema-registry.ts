import { type ConfigKey, password, string } from '../config-key.ts'
import { schemaRegistryPrefix } from '../schema-registry-settings.ts'

const text = (name: string, does: string): ConfigKey => string(schemaRegistryPrefix + name, null, 'low', { does })
const secret = (name: string, does: string): ConfigKey => password(schemaRegistryPrefix + name, null, 'low', { does })

export const schemaRegistryKeys: readonly ConfigKey[] = [
  text(
    'listener',
    'The `host:port` of the [built-in schema registry](../build/schemas.md#run-the-registry-in-production). If unset, this broker serves no registry.',
  ),
  text(
    'url',
    'URL of a Confluent-compatible schema registry, or several separated by commas. The console decodes and encodes records with it.',
  ),
  secret('basic.auth.user.info', '`user:password` for the schema registry.'),
  secret('bearer.auth.token', 'Fixed bearer token for the schema registry.'),
  text('bearer.auth.issuer.endpoint.url', 'OAuth token endpoint that issues tokens for the schema registry.'),
  text('bearer.auth.client.id', 'OAuth client id for the schema registry.'),
  secret('bearer.auth.client.secret', 'OAuth client secret for the schema registry.'),
  text('bearer.auth.scope', 'OAuth scope for the schema registry.'),
  text('bearer.auth.logical.cluster', "Confluent Cloud's id of the schema registry."),
  text('bearer.auth.identity.pool.id', "Confluent Cloud's identity pool."),
  text('ssl.truststore.location', "File with the certificate authorities of the schema registry, instead of Node's own."),
  text('ssl.truststore.type', 'Format of the trust store for the schema registry: `JKS` (default), `PKCS12` or `PEM`.'),
  secret('ssl.truststore.password', 'Password of the trust store for the schema registry.'),
  text('ssl.keystore.location', 'File with the client certificate and key for the schema registry.'),
  text('ssl.keystore.type', 'Format of the key store for the schema registry: `JKS` (default), `PKCS12` or `PEM`.'),
  secret('ssl.keystore.password', 'Password of the key store for the schema registry.'),
  secret('ssl.key.password', 'Password of the private key for the schema registry.'),
]
