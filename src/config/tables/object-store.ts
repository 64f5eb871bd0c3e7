import { credentialSources, stallTimeoutMsDefault } from '../../base/object-store.ts'
import { between, boolean, type ConfigKey, int, oneOf, password, string } from '../config-key.ts'

/** The location of the remote tier, and access to it. */
export const objectStoreKeys = {
  url: string('odradek.remote.storage.url', null, 'medium', {
    does: 'Location of tiered storage: `s3://bucket/prefix`, or `file:///path` for an existing directory that all brokers share.',
  }),
  stallTimeoutMs: int('odradek.remote.storage.stall.timeout.ms', stallTimeoutMsDefault, 'low', {
    valid: between(100, 600_000),
    does: 'Time without progress after which a request to the remote store fails.',
  }),
  endpoint: string('odradek.remote.storage.s3.endpoint', null, 'medium', {
    does: 'URL of an S3-compatible server, such as `https://s3.example.com:9000`. The default is AWS.',
  }),
  region: string('odradek.remote.storage.s3.region', null, 'medium', {
    does: 'Region of the bucket. The default is `AWS_REGION`, then `AWS_DEFAULT_REGION`, then `us-east-1`.',
  }),
  pathStyle: boolean('odradek.remote.storage.s3.path.style.access', null, 'low', {
    does: 'Puts the bucket in the path instead of the host name. The default is true if an endpoint is set or the bucket name has a dot.',
  }),
  caLocation: string('odradek.remote.storage.s3.ca.location', null, 'low', {
    does: "PEM file with the certificate authorities of the endpoint, instead of Node's own.",
  }),
  credentials: string('odradek.remote.storage.s3.credentials', null, 'medium', {
    valid: oneOf(...credentialSources),
    does: 'Source of the S3 credentials. The default is `keys` if an access key is set, and otherwise `environment`.',
  }),
  accessKeyId: password('odradek.remote.storage.s3.access.key.id', null, 'medium', {
    does: 'Access key id for the credential source `keys`.',
  }),
  secretAccessKey: password('odradek.remote.storage.s3.secret.access.key', null, 'medium', {
    does: 'Secret access key for the credential source `keys`.',
  }),
} satisfies Record<string, ConfigKey>
