import assert from 'node:assert/strict'
import { test } from 'node:test'
import { objectStoreProblems, objectStoreSettings } from './object-store-settings.ts'
import type { ConfigLayer } from './primitives.ts'

function layer(properties: Readonly<Record<string, string>>): ConfigLayer {
  return new Map(Object.entries({ url: 's3://b/p', ...properties }).map(([name, it]) => [`odradek.remote.storage.${name}`, it]))
}

test('no credential service is used unless the setting names it', () => {
  assert.equal(objectStoreSettings(layer({}))?.s3?.credentials.source, 'environment')
  assert.equal(objectStoreSettings(layer({ 's3.access.key.id': 'a' }))?.s3?.credentials.source, 'keys')
})

test('each wrong store setting has one message, which repeats no password', () => {
  for (const url of ['s3://b', 's3://my.bucket/a/b/', 'file:///mnt/a%20b']) assert.deepEqual(objectStoreProblems(layer({ url })), [])
  for (const [name, value, message] of [
    ['url', 'https://host/bucket', /s3\.endpoint/],
    ['url', 's3://id:hunter2@bucket', /without credentials/],
    ['url', 'file://relative', /absolute/],
    ['url', 'file:///a%ff', /absolute/],
    ['url', 's3://b/a/../c', /invalid prefix/],
    ['s3.endpoint', 'https://id:hunter2@host', /without a bucket or credentials/],
    ['s3.proxy', 'socks5://id:hunter2@host', /environment, none or http/],
    ['s3.proxy', 'http://hunter2:1/2@host', /percent-encoded/],
    ['s3.sse', 'kms', /aws:kms/],
    ['s3.sse.kms.key.id', 'alias/logs', /sse=aws:kms/],
    ['s3.sse.bucket.key.enable', 'true', /sse=aws:kms/],
    ['s3.storage.class', 'DEEP_ARCHIVE', /cannot read/],
    ['s3.region', 'EU West', /eu-west-1/],
    ['s3.credentials', 'chain', /web-identity/],
    ['s3.secret.access.key', 'hunter2', /is required/],
  ] as const) {
    const messages = objectStoreProblems(layer({ [name]: value })).map((it) => it.message)
    assert.equal(messages.length, 1, value)
    assert.match(messages.join(), message)
    assert.doesNotMatch(messages.join(), /hunter2/)
  }
})
