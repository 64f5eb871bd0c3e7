// @tier integration
// @needs little-cpu
// The single sign-on that `init` and the chart generate.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { describe, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { adminGroup } from '../../../dist/admin/resources/admin-group.js'
import { startNode } from '../../../dist/api/index.js'
import { certificatesText, createAuthority, issueCertificate } from '../../../dist/cli/deploy/authority.js'
import { init } from '../../../dist/cli/deploy/init.js'
import { settingsOf } from '../../../dist/cli/deploy/merge-settings.js'
import { signOnChanges } from '../../../dist/cli/deploy/sign-on.js'
import { readValues } from '../../../dist/cli/kubernetes/setup-values.js'
import { loginModules } from '../../../dist/config/jaas-lookup.js'
import { cliFor } from '../../rig/cli.mjs'
import { IdentityProvider } from '../../rig/identity-provider.mjs'
import { without } from '../../rig/peers.mjs'
import { freePorts, temporaryDirectory } from '../../rig/processes.mjs'
import { render } from './charts.mjs'

const flags = { oidcIssuer: 'https://login.example/', oidcAudience: 'kafka', oidcClientId: 'console', oidcAdminGroup: '/ops' }
const directory = temporaryDirectory('sign-on')
function file(name, text) {
  writeFileSync(join(directory, name), text)
  return join(directory, name)
}

test("with init's settings, only the group's members administer, and cannot lock themselves out", async (t) => {
  const ca = createAuthority('provider')
  const pem = issueCertificate(ca, 'provider', { id: 1, host: '127.0.0.1' }, 'server')
  const provider = await IdentityProvider.start({ key: pem, certificate: pem })
  t.after(() => provider.stop())
  // The node reaches the provider only under its internal name. Nothing listens at the public address.
  provider.issuer = `https://127.0.0.1:${(await freePorts(1))[0]}`
  provider.configuration = () => ({ issuer: provider.issuer, jwks_uri: `${provider.issuer}/jwks` })
  const [out, stdout] = [join(directory, 'cluster'), new PassThrough()]
  const layout = { hosts: ['127.0.0.1'], out, dataDir: '/data', set: [], port: 1, controllerPort: 2, internalPort: 3, httpPort: 4 }
  const signOn = {
    ...flags,
    oidcIssuer: provider.issuer,
    oidcDiscoveryUrl: provider.discoveryUrl,
    oidcClientSecretFile: file('secret', 'hunter2\n'),
    oidcCa: file('provider.pem', certificatesText(ca.chain)),
  }
  init({ stdout, stderr: stdout }, { ...layout, ...signOn }, fileURLToPath(import.meta.url))
  const folder = join(out, '127.0.0.1')
  const generated = settingsOf(readFileSync(join(folder, 'server.properties'), 'utf8').replaceAll('/etc/odradek', folder))
  assert.equal(generated.get('odradek.console.oidc.client.secret'), 'hunter2')
  const git = (...args) => spawnSync('git', args, { cwd: out, encoding: 'utf8' }).stdout
  git('init')
  git('add', '.')
  assert.deepEqual([git('grep', '-l', 'oidc.client.secret'), git('grep', '-l', 'hunter2')], ['admin/cluster.json\n', ''])
  const [INTERNAL, CLIENT] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`)
  const node = await startNode({
    ...Object.fromEntries([...generated].filter(([name]) => !/^(process|controller|advertised|odradek\.http)\./.test(name))),
    'log.dirs': join(directory, 'data'),
    listeners: `INTERNAL://${INTERNAL},CLIENT://${CLIENT}`,
  })
  t.after(() => node.stop())
  const login = (listener, ...lines) => {
    const text = ['ssl.truststore.type=PEM', `ssl.truststore.location=${folder}/ca.pem`, ...lines].join('\n')
    return cliFor({ INTERNAL, CLIENT }[listener], '--command-config', file(listener, text))
  }
  const trust = `ssl.truststore.type="PEM" ssl.truststore.location="${signOn.oidcCa}"`
  const withToken = (claims) => {
    provider.grant = () => [200, { access_token: provider.token(claims) }]
    return login(
      'CLIENT',
      'security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER',
      `sasl.jaas.config=${loginModules.oauthBearer} required clientId="a" clientSecret="b" ${trust};`,
      `sasl.oauthbearer.token.endpoint.url=${provider.tokenUrl}`,
    )
  }
  const root = login('INTERNAL', 'security.protocol=SSL', 'ssl.keystore.type=PEM', `ssl.keystore.location=${folder}/node.pem`)
  for (const command of String(stdout.read()).match(/acl create --allow.*/g)) await root.ok(command.replace(/["']/g, ''))
  for (const sub of ['admin', 'odradek:node']) assert.match((await withToken({ sub }).run('topic create a')).stderr, /authoriz/i)
  const member = withToken({ sub: 'u1', groups: ['/ops'] })
  await member.ok('topic create a')
  await member.ok('acl create --allow-principal Group:dev --producer --topic a')
  const removal = ['apply', '--dry-run', '-f', file('resources.yaml', 'groups: { /ops: { absent: true } }')]
  assert.match((await member.run(removal)).stderr, /may be a member of Group:\/ops, which would lose ALTER/)
  assert.match(JSON.stringify(await root.run(removal)), /the next deployment restores/)

  const runJob = (group) => {
    const values = file('job.json', JSON.stringify({ adminGroup: group, topics: [], users: [] }))
    return root.run([...'kubernetes apply --yes --pods=1 --default-replication-factor=1 --wait=1m --values'.split(' '), values])
  }
  assert.match((await runJob('/ops')).stdout, /Applied 0 changes/, "the chart's Job wants the ACLs that init prints")
  assert.match((await runJob('/sre')).stderr, /Group \/ops keeps the ACLs of administrators/)
  await withToken({ sub: 'u2', groups: ['/sre'] }).ok('topic create b')
})

describe('the chart', { skip: without('helm') }, () => {
  const oidc = { enabled: true, issuer: flags.oidcIssuer, audience: 'kafka', clientId: 'console', adminGroup: '/ops' }
  const ingress = { enabled: true, host: 'console.example' }
  const values = { tls: { enabled: true }, auth: { enabled: true }, image: { tag: 'own' }, oidc, ingress }
  const podOf = (objects) => objects.find((it) => it.kind === 'StatefulSet').spec.template.spec

  test("has the settings and ACLs of init, and serves the Ingress's host", async () => {
    const objects = render({ ...values, config: { 'odradek.console.allowed.hosts': 'other' } })
    const valueOf = (key) =>
      podOf(objects).containers[0].env.find((it) => it.name === `KAFKA_${key.replaceAll('.', '_').toUpperCase()}`)?.value
    const { set } = signOnChanges(flags, [new Map([['sasl.enabled.mechanisms', valueOf('sasl.enabled.mechanisms')]])])
    for (const [name, value] of settingsOf(set.join('\n'))) assert.equal(valueOf(name), value, name)
    const path = file('values.json', objects.find((it) => it.data?.['values.json']).data['values.json'])
    assert.deepEqual((await readValues({}, path)).groups, [adminGroup('/ops')])
    assert.match(valueOf('odradek.console.allowed.hosts'), /^other,console\.example,odradek,/)
    const { service } = objects.find((it) => it.kind === 'Ingress').spec.rules[0].http.paths[0].backend
    const [port] = objects.find((it) => it.kind === 'Service' && it.metadata.name === service.name).spec.ports
    assert.deepEqual([port.name, port.targetPort], [service.port.name, 'http'])
  })

  test("mounts the provider's CA", () => {
    const pod = JSON.stringify(podOf(render({ ...values, oidc: { ...oidc, caSecret: 'company' } })))
    assert.match(pod, /location=\\"\/etc\/kafka\/oidc\/ca.crt\\";.*"mountPath":"\/etc\/kafka\/oidc".*"name":"company"/)
  })

  test('refuses unsafe values', () => {
    for (const [changes, message] of [
      [{ auth: { enabled: false }, oidc: {} }, /would let everyone/],
      [{ oidc: { ...oidc, audience: '' } }, /oidc.audience is required/],
      [{ config: { 'sasl.enabled.mechanisms': 'OAUTHBEARER' } }, /would rename/],
      [{ config: { 'sasl.oauthbearer.jwks.endpoint.url': 'https://login.example/keys' } }, /any user's name/],
      [{ config: { 'allow.everyone.if.no.acl.found': true } }, /would close every topic/],
    ])
      assert.throws(() => render(Object.assign({}, values, changes)), message)
  })
})
