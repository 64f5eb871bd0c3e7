// @tier integration
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { adminGroup, hasAdminAcls } from '../../../admin/resources/admin-group.ts'
import { diffSettings, settingsOf } from '../merge-settings.ts'
import { isSecret } from '../secrets.ts'
import { signOnChanges } from '../sign-on.ts'
import type { ApplyFlags } from './flags.ts'
import { World } from './model-fixture.test.ts'

const flags = { oidcIssuer: 'https://login.example/', oidcAudience: 'kafka', oidcClientId: 'console', oidcAdminGroup: 'ops' }
const mechanisms = 'listener.name.client.sasl.enabled.mechanisms'

test('sign-on is enabled from a commit, repaired, changed and disabled', async () => {
  const world = new World(3, false)
  const apply = async (given: Partial<ApplyFlags>, output: RegExp, result = 'ok') => {
    assert.equal(await world.apply(given), result, world.output)
    assert.match(world.output, output)
  }
  await apply({}, /Changed 3 hosts/)
  const before = world.node(1).config
  for (const name of ['allow.everyone.if.no.acl.found=true', 'sasl.oauthbearer.jwks.endpoint.url=https://login.example/keys'])
    await apply({ ...flags, save: true, set: [name] }, /found would stop working|after a rollback/, 'failed')
  world.acls = adminGroup('old').acls.flatMap((it): typeof world.acls => [
    { ...it, principal: 'User:*' },
    { ...it, permission: 'DENY' },
  ])
  await apply({ ...flags, oidcCa: join(world.directory, 'admin/ca.pem'), save: true }, /Saved/)
  await apply({ cluster: world.checkout() }, /User:\* also allow[^]*match nobody.*: old/)
  assert.ok(hasAdminAcls(world.acls, 'ops'))
  await apply(flags, /Nothing to change/)
  await apply({ save: true, unset: ['listener.name.client.odradek.sasl.oauthbearer.principal.prefix'] }, /is required/, 'failed')
  world.acls.pop()
  await apply({ dryRun: true, exitCode: true }, /The cluster differs/, 'failed')
  await apply({}, /Changed the ACLs/)
  assert.deepEqual(world.restarts, [])
  await apply({ oidcAdminGroup: 'sre' }, /odradek acl delete --principal '?Group:ops/)
  assert.match(world.node(1).config, /BEGIN CERTIFICATE/)
  await apply({ oidcDisable: true }, /Group sre keeps/)
  assert.deepEqual(diffSettings(before, world.node(1).config), [])
})

test('a client secret reaches the hosts, but neither the commit nor the output, and does not follow another issuer', async () => {
  const world = new World(3, false)
  const apply = async (given: Partial<ApplyFlags>, result = 'ok') => {
    assert.equal(await world.apply(given), result, world.output)
    assert.doesNotMatch(world.output + readFileSync(join(world.directory, 'admin/cluster.json'), 'utf8'), /hunter2/)
    return settingsOf(world.node(1).config)
  }
  const [secretKey, path] = ['odradek.console.oidc.client.secret', join(world.directory, 'admin/client-secret')]
  await apply({})
  const before = world.node(1).config
  writeFileSync(path, 'hunter2\nhunter2')
  await apply({ ...flags, oidcClientSecretFile: path }, 'failed')
  assert.match(world.output, /the only line/)
  writeFileSync(path, 'hunter2~=\\ x\r\n')
  const settings = await apply({ ...flags, oidcClientSecretFile: path, oidcToken: 'id' })
  assert.deepEqual([settings.get(secretKey), settings.get('odradek.console.oidc.token')], ['hunter2~=\\ x', 'id'])
  assert.ok((await apply({ cluster: world.checkout(), oidcAdminGroup: 'ops' })).has(secretKey))
  await apply({ history: true })
  await apply({ oidcIssuer: 'https://other.example' }, 'failed')
  assert.match(world.output, /send the present client secret/)
  assert.ok(!(await apply({ oidcClientSecretFile: '' })).has(secretKey))
  await apply({ oidcClientSecretFile: path, set: ['odradek.console.oidc.session.ms=600000'] })
  await apply({ oidcDisable: true })
  assert.deepEqual(diffSettings(before, world.node(1).config), [])
})

test('the options keep other mechanisms, and refuse an unsuitable cluster or value', () => {
  const nodeWith = (...lines: string[]) => [settingsOf(['sasl.enabled.mechanisms=SCRAM-SHA-512', ...lines].join('\n'))]
  const { set } = signOnChanges(flags, nodeWith(`${mechanisms}=PLAIN`))
  assert.ok(set.includes(`${mechanisms}=PLAIN,OAUTHBEARER`))
  assert.deepEqual(signOnChanges({ oidcDisable: true }, nodeWith(...set)).set, [`${mechanisms}=PLAIN`])
  assert.throws(() => signOnChanges(flags, nodeWith(`${mechanisms}=OAUTHBEARER`)), /would rename its users/)
  assert.throws(() => signOnChanges(flags, [new Map()]), /--insecure/)
  assert.throws(() => signOnChanges({ oidcAudience: 'a' }, nodeWith()), /--oidc-issuer, --oidc-client-id, --oidc-admin-group/)
  assert.throws(() => signOnChanges({ ...flags, oidcIssuer: 'http://login.example' }, nodeWith()), /https URL/)
  assert.throws(() => signOnChanges({ ...flags, oidcDiscoveryUrl: 'http://idp.internal' }, nodeWith()), /discovery-url must be/)
  assert.throws(() => signOnChanges({ ...flags, oidcToken: 'refresh' }, nodeWith()), /access or id/)
  assert.ok(isSecret('sasl.jaas.config', 'a.OAuthBearerLoginModule required clientSecret="b";'))
})
