// @tier integration
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { brokerConfigs } from '../config/broker-configs.ts'
import { loginModules } from '../config/jaas-lookup.ts'
import { librdkafkaKeys } from '../config/librdkafka-properties.ts'
import { AccessTokens } from '../network/client/access-tokens.ts'
import { ManualClock } from '../sim/manual-clock.ts'
import { readClientProperties } from './client-properties.ts'
import { fetchUrl } from './system/http-client.ts'
import { loadCredentials } from './tls/credentials.ts'

const directory = mkdtempSync(join(tmpdir(), 'client-properties-')).replaceAll('\\', '/')
after(() => rmSync(directory, { recursive: true }))
const path = `${directory}/client.properties`
writeFileSync(`${directory}/Hunter`, 'Hunter')

const secrets = [
  'Hunter',
  '-----BEGIN PRIVATE KEY----- Hunter+/== -----END PRIVATE KEY-----',
  '-----BEGIN PRIVATE KEY-----\nHunter+/==\n-----END PRIVATE KEY-----',
  'TLSv1.3, $Hunter(:x@y',
  'a${b:Hunter}\\Hunter',
  '${env:SECRET}',
  `${directory}/Hunter`,
]
const javaKeys = [...brokerConfigs.keys()].filter((it) => /^(?:ssl|sasl|security)\./.test(it))
const providerKeys = ['', '.env.class', '.env.param.allowlist.pattern'].map((it) => `config.providers${it}`)
const keys = [...javaKeys, ...librdkafkaKeys, ...providerKeys, 'bootstrap.servers', 'security.protocol', 'sasl.mechanism']
const common = [
  'security.protocol=SASL_SSL',
  'config.providers=env',
  'config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider',
  'ssl.keystore.password=${env:SECRET}',
]
const oauth = (options = '', url = 'https://idp.invalid') => [
  'sasl.mechanism=OAUTHBEARER',
  `sasl.oauthbearer.token.endpoint.url=${url}`,
  `sasl.jaas.config=${loginModules.oauthBearer} required clientId="a" clientSecret="b" ${options};`,
]

/** The warnings and the error of reading a file and loading its TLS stores. */
function messagesOf(...lines: string[]): string[] {
  const messages: string[] = []
  writeFileSync(path, [...common, ...lines].join('\n'))
  try {
    const reporting = { warn: (it: string) => void messages.push(it), errorOf: (it: string) => new Error(it) }
    const { tls, sasl } = readClientProperties(path, { SECRET: 'Hunter' }, reporting).security
    for (const it of [tls, sasl !== null && 'endpoint' in sasl ? sasl.endpoint.tls : undefined])
      if (it !== undefined && /hunter/i.test(JSON.stringify(it))) loadCredentials(it, 0)
  } catch (error) {
    messages.push(String(error))
  }
  return messages
}

const files = {
  'a Java client': (key: string, value: string) => [...oauth(), `${key}=${value}`],
  librdkafka: (key: string, value: string) => ['sasl.mechanisms=PLAIN', 'sasl.username=a', 'sasl.password=b', `${key}=${value}`],
  'a login module': (key: string, value: string) => oauth(`${key}="${value}"`),
}

for (const [kind, fileWith] of Object.entries(files)) {
  test(`no message quotes a secret under any key of ${kind}`, () => {
    const messages = keys.flatMap((key) => secrets.flatMap((it) => messagesOf(...fileWith(key, it))))
    assert.deepEqual(
      messages.filter((it) => /hunter/i.test(it)),
      [],
    )
    assert.ok(messages.some((it) => it.includes('ssl.cipher.suites: item 1 is not a supported')))
  })
}

test('a message still names the line, the key and the remedy', () => {
  assert.match(
    messagesOf(...oauth(), 'ssl.enabled.protocols=TLSv1.3,Hunter').join(),
    /:8: ssl.enabled.protocols .* \[hidden\]; use TLSv1.2, TLSv1.3/,
  )
})

test('the error for a missing token file does not quote its URL', async () => {
  const url = `file:///${directory.replace(/^\//, '')}/no-Hunter`
  writeFileSync(path, ['security.protocol=SASL_SSL', ...oauth('', url)].join('\n'))
  const { sasl } = readClientProperties(path, { KAFKA_OPTS: `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${url}` }).security
  assert.ok(sasl !== null && 'endpoint' in sasl)
  const ports = { clock: new ManualClock(), http: { fetch: fetchUrl } } as unknown as ConstructorParameters<typeof AccessTokens>[0]
  await assert.rejects(new AccessTokens(ports, sasl).get(), /endpoint\.url: the file cannot be read \(ENOENT\)$/)
})
