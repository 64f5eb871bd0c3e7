// @tier integration
// @seconds 15
// The bundled programs on MinIO, with credentials from AWS's shared files. MinIO also serves STS, and a mock serves single sign-on.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { fromIni } from '@aws-sdk/credential-provider-ini'
import { dist } from '../../rig/build.mjs'
import { cliFor, spawnCli } from '../../rig/cli.mjs'
import { without } from '../../rig/peers.mjs'
import { temporaryDirectory, until } from '../../rig/processes.mjs'
import { startS3Server } from '../../rig/s3-server.mjs'
import { reply, serve } from '../../rig/scripted-s3.mjs'
import { startTieredCluster, waitOnlyRemote } from '../../rig/tiered-cluster.mjs'

describe('profiles on MinIO', { skip: without('minio') }, () => {
  const home = temporaryDirectory('home')
  let s3

  before(async () => {
    s3 = await startS3Server()
    const setting = (name) => s3.properties[`odradek.remote.storage.s3.${name}`]
    const config = `[default]
aws_access_key_id = ${setting('access.key.id')}
aws_secret_access_key = ${setting('secret.access.key')}
[profile broker]
role_arn = arn:aws:iam::123456789012:role/broker
source_profile = default
region = us-east-1
[profile operator]
sso_session = company
sso_account_id = 123456789012
sso_role_name = Backups
[sso-session company]
sso_start_url = https://company.test/start
sso_region = us-east-1
`
    const cache = join(home, '.aws', 'sso', 'cache')
    mkdirSync(cache, { recursive: true })
    writeFileSync(join(home, '.aws', 'config'), config)
    const token = { accessToken: 'cached', expiresAt: new Date(Date.now() + 3_600_000) }
    writeFileSync(join(cache, `${createHash('sha1').update('company').digest('hex')}.json`), JSON.stringify(token))
    // Every process of this test inherits these variables.
    for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name]
    Object.assign(process.env, { HOME: home, AWS_PROFILE: 'broker', AWS_ENDPOINT_URL: setting('endpoint') })
  })
  after(() => s3?.stop())

  test('a broker tiers a topic with a role, and a backup uses single sign-on', async (t) => {
    const cluster = await startTieredCluster({ nodes: 1, properties: { 'odradek.remote.storage.url': s3.url } })
    t.after(() => cluster.stop())
    const cli = cliFor(cluster.bootstrap, '--timeout', '60s')
    await cli.ok('topic create events -p 1 -c remote.storage.enable=true -c local.retention.ms=1')
    await cli.ok('produce events', { input: 'first\nsecond\n' })
    await waitOnlyRemote(cluster, 'events')

    const { accessKeyId, secretAccessKey, sessionToken, expiration } = await fromIni({ profile: 'broker' })()
    const roleCredentials = { accessKeyId, secretAccessKey, sessionToken, expiration: Number(expiration) }
    const portal = await serve(t, [reply(JSON.stringify({ roleCredentials }))])
    const env = { AWS_PROFILE: 'operator', AWS_ENDPOINT_URL_SSO: portal.endpoint }
    const location = `${s3.url}/backups`
    const created = await cli.spawn(['backup', 'create', '--to', location, '-o', 'json'], { env })
    assert.equal(created.status, 0, created.stderr)
    const verified = await spawnCli(['backup', 'verify', '--from', location], { env })
    assert.equal(verified.status, 0, verified.stderr)
    assert.equal(portal.requests.length, 2)
  })

  test('a node that the CommonJS library starts uses the profile', async (t) => {
    const { startNode } = createRequire(import.meta.url)(join(dist, 'app', 'api.cjs'))
    const node = await startNode({
      'log.dirs': temporaryDirectory('embedded'),
      listeners: 'PLAINTEXT://127.0.0.1:0',
      'remote.log.storage.system.enable': 'true',
      'odradek.remote.storage.url': `${s3.url}/embedded`,
      'odradek.remote.storage.s3.credentials': 'profile',
    })
    t.after(() => node.stop())
    await cliFor(node.bootstrapServers).ok('topic create events -c remote.storage.enable=true')
    await until('the node has written to the bucket', async () => (await s3.keys('embedded/')).length > 0)
  })
})
