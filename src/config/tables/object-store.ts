import { credentialSources, stallTimeoutMsDefault } from '../../base/object-store.ts'
import { between, boolean, type ConfigKey, int, oneOf, password, string } from '../config-key.ts'

/** The location of the remote tier, and access to it. */
export const objectStoreKeys = {
  url: string('odradek.remote.storage.url', null, 'medium', {
    does: 'Location of tiered storage: `s3://bucket/prefix`, or `file:///path` for an existing directory that all brokers share.',
  }),
  stallTimeoutMs: int('odradek.remote.storage.stall.timeout.ms', stallTimeoutMsDefault, 'low', {
    valid: between(100, 600_000),
    does: 'Time without progress after which a request to the remote store fails. S3 gets at least four times as long to confirm a write.',
  }),
  endpoint: string('odradek.remote.storage.s3.endpoint', null, 'medium', {
    does: 'URL of an S3-compatible server, such as `https://s3.example.com:9000`. The default is `AWS_ENDPOINT_URL_S3`, then `AWS_ENDPOINT_URL`, then the endpoint of a selected profile, then AWS.',
  }),
  region: string('odradek.remote.storage.s3.region', null, 'medium', {
    does: 'Region of the bucket. The default is `AWS_REGION`, then `AWS_DEFAULT_REGION`, then the region of a selected profile, then `us-east-1`.',
  }),
  pathStyle: boolean('odradek.remote.storage.s3.path.style.access', null, 'low', {
    does: 'Puts the bucket in the path instead of the host name. The default is true if an endpoint is set or the bucket name has a dot.',
  }),
  caLocation: string('odradek.remote.storage.s3.ca.location', null, 'low', {
    does: "PEM file with the certificate authorities of the endpoint, instead of Node's own.",
  }),
  proxy: password('odradek.remote.storage.s3.proxy', null, 'low', {
    does: 'HTTP proxy for S3, STS and single sign-on: `http[s]://[user:password@]host[:port]`, `environment` for `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, or `none`. The default is `environment` if `NODE_USE_ENV_PROXY=1`, and otherwise `none`.',
  }),
  encryption: string('odradek.remote.storage.s3.sse', null, 'low', {
    valid: oneOf('AES256', 'aws:kms', 'aws:kms:dsse'),
    does: "Server-side encryption that each upload requests. The default is the bucket's.",
  }),
  kmsKeyId: string('odradek.remote.storage.s3.sse.kms.key.id', null, 'low', {
    does: 'Id, alias or ARN of the KMS key. The default is the key that AWS manages for S3.',
  }),
  bucketKey: boolean('odradek.remote.storage.s3.sse.bucket.key.enable', null, 'low', {
    does: "Uses an S3 Bucket Key with `aws:kms`, which saves requests to KMS. The default is the bucket's setting.",
  }),
  storageClass: string('odradek.remote.storage.s3.storage.class', null, 'low', {
    does: 'Storage class of segments of 128 KiB or more, such as `STANDARD_IA`. It must allow immediate reads.',
  }),
  credentials: string('odradek.remote.storage.s3.credentials', null, 'medium', {
    valid: oneOf(...credentialSources),
    does: 'Source of the S3 credentials. The default is `keys` if an access key is set, and otherwise `environment`, which uses `AWS_ACCESS_KEY_ID` or else `AWS_PROFILE`.',
  }),
  accessKeyId: password('odradek.remote.storage.s3.access.key.id', null, 'medium', {
    does: 'Access key id for the credential source `keys`.',
  }),
  secretAccessKey: password('odradek.remote.storage.s3.secret.access.key', null, 'medium', {
    does: 'Secret access key for the credential source `keys`.',
  }),
} satisfies Record<string, ConfigKey>
