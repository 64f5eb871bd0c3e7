// @tier integration
// AWS's shared files and single sign-on. Each process has a temporary home directory, and every service is a mock on the loopback.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { S3Store } from '../../../dist/node/object-store/s3-store.js'
import { SystemClock } from '../../../dist/node/system/clock.js'
import { temporaryDirectory, until } from '../../rig/processes.mjs'
import { bytes, defaults, error, hang, readInChild, reply, serve, stsDocument } from '../../rig/scripted-s3.mjs'

const hourMs = 3_600_000
const fromProfile = { credentials: { source: 'profile' } }
const fromEnvironment = { credentials: { source: 'environment' } }
const keysOf = (profile, id) => `[${profile}]\naws_access_key_id = ${id}\naws_secret_access_key = secret\n`
const inAnHour = () => new Date(Date.now() + hourMs).toISOString()
const json = (value, status = 200, headers = {}) => reply(JSON.stringify(value), status, headers)
/** The key id and the region of a request's signature. */
const signerOf = ({ headers }) => /Credential=([^/]+)\/\d+\/([^/]+)/.exec(headers.authorization).slice(1).join(' ')

/** `environment` sends each request for which a test has no mock to `unexpected`, which must stay unused. */
async function machineWith(t, files) {
  const HOME = temporaryDirectory('home')
  const write = (name, text) => {
    mkdirSync(dirname(join(HOME, '.aws', name)), { recursive: true })
    writeFileSync(join(HOME, '.aws', name), text)
  }
  for (const [name, text] of Object.entries(files)) write(name, text)
  const unexpected = await serve(t, [reply('', 400)])
  t.after(() => assert.deepEqual(unexpected.requests, []))
  const services = ['AWS_EC2_METADATA_SERVICE_ENDPOINT', 'AWS_ENDPOINT_URL_STS', 'AWS_ENDPOINT_URL_SSO', 'AWS_ENDPOINT_URL_SSO_OIDC']
  const environment = { HOME, ...Object.fromEntries(services.map((it) => [it, unexpected.endpoint])) }
  return { environment, write, unexpected, ...(await serve(t, [reply(bytes)])) }
}

test('AWS_PROFILE or the setting chooses a profile, and keys in the environment keep their rank', async (t) => {
  const files = { credentials: keysOf('default', 'first') + keysOf('work', 'second'), config: '[profile work]\nregion = eu-west-1\n' }
  const { environment, endpoint, requests } = await machineWith(t, files)
  const keys = { AWS_ACCESS_KEY_ID: 'own', AWS_SECRET_ACCESS_KEY: 's' }
  for (const [s3, variables, signer] of [
    [fromProfile, keys, 'first us-east-1'],
    [fromEnvironment, { AWS_PROFILE: 'work' }, 'second eu-west-1'],
    [fromProfile, { AWS_PROFILE: 'work', AWS_REGION: 'us-west-2' }, 'second us-west-2'],
    [fromEnvironment, { AWS_PROFILE: 'work', ...keys }, 'own us-east-1'],
  ]) {
    await readInChild({ ...s3, endpoint }, { ...environment, ...variables })
    assert.equal(signerOf(requests.at(-1)), signer)
  }
})

test('a missing key or profile leads to no other source', async (t) => {
  const { environment, endpoint, requests } = await machineWith(t, { credentials: keysOf('default', 'first') })
  await assert.rejects(readInChild({ ...fromEnvironment, endpoint }, environment), /AWS_ACCESS_KEY_ID is not set/)
  const unknown = readInChild({ ...fromEnvironment, endpoint }, { ...environment, AWS_PROFILE: 'other' })
  await assert.rejects(unknown, /Cannot get S3 credentials from the profile 'other': Could not resolve/)
  assert.deepEqual(requests, [])
})

test("the other sources ignore the shared files and the SDK's variables", async (t) => {
  const { environment, endpoint, requests, write, unexpected } = await machineWith(t, {})
  write('config', `[default]\nendpoint_url = ${unexpected.endpoint}\nregion = eu-west-1\ndefaults_mode = auto\nuse_fips_endpoint = true\n`)
  const variables = { AWS_USE_DUALSTACK_ENDPOINT: 'true', AWS_DEFAULTS_MODE: 'auto', AWS_AUTH_SCHEME_PREFERENCE: 'sigv4a' }
  await readInChild({ endpoint }, { ...environment, ...variables })
  assert.deepEqual(requests.map(signerOf), ['id us-east-1'])
})

test("a profile's endpoint applies, also from its services section", async (t) => {
  const { environment, endpoint, requests, write, unexpected } = await machineWith(t, { credentials: keysOf('default', 'first') })
  // If the profile's endpoint were ignored, this proxy would keep the request from leaving the machine.
  const variables = { ...environment, HTTPS_PROXY: unexpected.endpoint }
  for (const config of [
    `[default]\nendpoint_url = ${endpoint}\n`,
    `[default]\nendpoint_url = ${unexpected.endpoint}\nservices = own\n[services own]\ns3 =\n  endpoint_url = ${endpoint}\n`,
  ]) {
    write('config', config)
    await readInChild({ ...fromProfile, proxy: 'environment' }, variables)
  }
  assert.equal(requests.length, 2)
})

test('replaced keys are read again when S3 refuses the old ones', async (t) => {
  const { environment, write } = await machineWith(t, { credentials: keysOf('default', 'old') })
  const replace = (response) => {
    write('credentials', keysOf('default', 'new'))
    error(400, 'ExpiredToken')(response)
  }
  const { endpoint, requests } = await serve(t, [replace, reply(bytes)])
  await readInChild({ ...fromProfile, endpoint }, environment)
  assert.deepEqual(requests.map(signerOf), ['old us-east-1', 'new us-east-1'])
})

test('a profile assumes a role through the proxy, with keys or a web identity', async (t) => {
  const { environment, endpoint, requests, write } = await machineWith(t, { credentials: keysOf('base', 'first'), token: 'private' })
  const issue = (response, { body }) => {
    const action = new URLSearchParams(body).get('Action')
    reply(stsDocument(action, { AccessKeyId: action, SecretAccessKey: 's', SessionToken: 't', Expiration: inAnHour() }))(response)
  }
  const proxy = await serve(t, [issue])
  const variables = { ...environment, HTTP_PROXY: proxy.endpoint, NO_PROXY: new URL(endpoint).host }
  for (const source of ['source_profile = base', `web_identity_token_file = ${join(environment.HOME, '.aws', 'token')}`]) {
    write('config', `[default]\nrole_arn = role\nregion = eu-west-1\ndefaults_mode = auto\n${source}\n`)
    await readInChild({ ...fromProfile, endpoint, proxy: 'environment' }, variables)
  }
  assert.equal(signerOf(proxy.requests[0]), 'first eu-west-1')
  assert.deepEqual(requests.map(signerOf), ['AssumeRole eu-west-1', 'AssumeRoleWithWebIdentity eu-west-1'])
})

test('a profile runs its credential process, and closing the store does not wait for it', async (t) => {
  const { environment, endpoint, requests, write } = await machineWith(t, {
    'issue.cjs': `console.log('${JSON.stringify({ Version: 1, AccessKeyId: 'issued', SecretAccessKey: 's' })}')`,
  })
  const run = (args) => write('config', `[default]\ncredential_process = "${process.execPath}" ${args}\n`)
  run(`"${join(environment.HOME, '.aws', 'issue.cjs')}"`)
  await readInChild({ ...fromProfile, endpoint }, environment)
  assert.deepEqual(requests.map(signerOf), ['issued us-east-1'])

  const silent = await serve(t, [hang])
  run(`-e "fetch('${silent.endpoint}')"`)
  t.mock.property(process, 'env', environment)
  const settings = { url: 's3://b', stallTimeoutMs: 30_000, s3: { ...defaults, ...fromProfile, endpoint } }
  const store = new S3Store(settings, { environment, clock: new SystemClock() })
  const read = store.get('a')
  // The SDK must have read its files before the test restores the real variables.
  await until('the process runs', () => silent.requests.length === 1)
  store.close()
  await assert.rejects(read, /aborted/)
})

test("an error repeats neither a credential process's arguments nor an endpoint's response", async (t) => {
  const { environment, endpoint } = await machineWith(t, {
    config: `[default]\ncredential_process = "${process.execPath}" -e "process.exit(1)" PRIVATE\n`,
  })
  const container = await serve(t, [reply('PRIVATE key')])
  for (const { source, reason } of [
    { source: 'profile', reason: /credential_process failed/ },
    { source: 'container', reason: /not valid JSON/ },
  ]) {
    const variables = { ...environment, AWS_CONTAINER_CREDENTIALS_FULL_URI: container.endpoint }
    await assert.rejects(readInChild({ credentials: { source }, endpoint }, variables), ({ message }) => {
      assert.match(message, reason)
      assert.doesNotMatch(message, /PRIVATE/)
      return true
    })
  }
})

const tokenFile = `sso/cache/${createHash('sha1').update('company').digest('hex')}.json`
const signOnConfig = `[profile work]
sso_session = company
sso_account_id = 123456789012
sso_role_name = Backups
region = eu-west-1
defaults_mode = auto
[sso-session company]
sso_start_url = https://company.test/start
sso_region = eu-central-1
`
const roleCredentials = { accessKeyId: 'signed-on', secretAccessKey: 's', sessionToken: 'session', expiration: Date.now() + hourMs }

test('single sign-on exchanges the cached token, and renews an expired one', async (t) => {
  const { environment, endpoint, requests, write } = await machineWith(t, { config: signOnConfig })
  const portal = await serve(t, [json({ roleCredentials })])
  const oidc = await serve(t, [json({ accessToken: 'renewed', expiresIn: 3600, refreshToken: 'next' })])
  const variables = { ...environment, AWS_PROFILE: 'work', AWS_ENDPOINT_URL_SSO: portal.endpoint, AWS_ENDPOINT_URL_SSO_OIDC: oidc.endpoint }
  for (const expiresAt of [inAnHour(), new Date(0).toISOString()]) {
    write(tokenFile, JSON.stringify({ accessToken: 'cached', expiresAt, clientId: 'c', clientSecret: 's', refreshToken: 'first' }))
    await readInChild({ ...fromEnvironment, endpoint }, variables)
  }
  assert.deepEqual(
    portal.requests.map((it) => it.headers['x-amz-sso_bearer_token']),
    ['cached', 'renewed'],
  )
  assert.match(portal.requests[0].url, /account_id=123456789012&role_name=Backups/)
  assert.equal(JSON.parse(readFileSync(join(environment.HOME, '.aws', tokenFile), 'utf8')).refreshToken, 'next')
  assert.deepEqual(
    requests.map((it) => `${signerOf(it)} ${it.headers['x-amz-security-token']}`),
    Array(2).fill('signed-on eu-west-1 session'),
  )
})

test('single sign-on without a valid session says why', async (t) => {
  const { environment, endpoint, write } = await machineWith(t, { config: signOnConfig })
  const portal = await serve(t, [json({ message: 'Session token not found' }, 401, { 'x-amzn-errortype': 'UnauthorizedException' })])
  const read = () =>
    readInChild({ ...fromEnvironment, endpoint }, { ...environment, AWS_PROFILE: 'work', AWS_ENDPOINT_URL_SSO: portal.endpoint })
  await assert.rejects(read(), /from the profile 'work': .*aws sso login/)
  write(tokenFile, JSON.stringify({ accessToken: 'revoked', expiresAt: inAnHour() }))
  await assert.rejects(read(), /from the profile 'work': UnauthorizedException: Session token not found\./)
})
