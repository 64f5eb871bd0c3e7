import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseClientProperties } from './client-security.ts'
import { loginModules } from './jaas-lookup.ts'

const parse = (properties: Readonly<Record<string, string>>) =>
  parseClientProperties(Object.entries(properties).map(([name, value], at) => ({ name, value, line: at + 1 })))

const scram = {
  'security.protocol': 'sasl_ssl',
  'sasl.mechanism': 'SCRAM-SHA-512',
  'sasl.jaas.config': `${loginModules.scram} required username="alice" password="hunter2";`,
  'ssl.truststore.location': '/etc/trust.jks',
  acks: 'all',
}

test('a client file gives the protocol, the trust store and the login, and an empty one gives PLAINTEXT', () => {
  const parsed = parse(scram)
  assert.ok('security' in parsed)
  const { protocol, tls, sasl } = parsed.security
  assert.deepEqual([protocol, tls?.truststore?.kind, tls?.checksHostName], ['SASL_SSL', 'file', true])
  assert.deepEqual(sasl, { mechanism: 'SCRAM-SHA-512', username: 'alice', password: 'hunter2' })
  assert.deepEqual(parse({}), { security: { owner: 'client', protocol: 'PLAINTEXT', tls: undefined, sasl: null } })
})

test('a mistake in a client file is reported with its key and without the password', () => {
  const mistakes = {
    'security.protocol': 'TLS',
    'sasl.mechanism': 'GSSAPI',
    'sasl.jaas.config': `${loginModules.scram} required password="hunter2";`,
    'ssl.truststore.type': 'BKS',
  }
  for (const [name, value] of Object.entries(mistakes)) {
    const parsed = parse({ ...scram, [name]: value })
    assert.deepEqual('problems' in parsed && parsed.problems.map((it) => it.name), [name])
    assert.doesNotMatch(JSON.stringify(parsed), /hunter2/)
  }
})
