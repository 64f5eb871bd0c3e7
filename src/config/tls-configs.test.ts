import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseServerConfig } from './parse-server-config.ts'
import { tlsSettingsOf } from './tls-configs.ts'

type Properties = Readonly<Record<string, string>>

const base = {
  'process.roles': 'broker,controller',
  'node.id': '1',
  'controller.quorum.voters': '1@127.0.0.1:19092',
  'controller.listener.names': 'CONTROLLER',
  listeners: 'SSL://127.0.0.1:9092,CONTROLLER://127.0.0.1:19092',
  'inter.broker.listener.name': 'SSL',
  'log.dirs': 'data',
  'ssl.keystore.location': '/a.jks',
  'ssl.keystore.password': 'secret',
}

function parse(changes: Properties) {
  return parseServerConfig(Object.entries({ ...base, ...changes }).map(([name, value]) => ({ name, value, line: 1 })))
}

function settings(changes: Properties, protocol: 'SSL' | 'SASL_SSL' = 'SSL') {
  const parsed = parse(changes)
  assert('config' in parsed, JSON.stringify(parsed))
  assert.deepEqual(parsed.warnings, [])
  return tlsSettingsOf(parsed.config.staticConfig, { name: 'SSL', protocol })
}

test('a key with the listener prefix overrides the plain key', () => {
  assert.deepEqual(settings({ 'listener.name.ssl.ssl.keystore.location': '/b.jks' })?.keystore, {
    kind: 'file',
    type: { name: 'ssl.keystore.type', value: 'JKS' },
    location: { name: 'listener.name.ssl.ssl.keystore.location', value: '/b.jks' },
    password: { name: 'ssl.keystore.password', value: 'secret' },
  })
  assert.deepEqual(settings({ 'ssl.enabled.protocols': 'TLSv1.2,TLSv1.1,TLSv1' })?.protocols, ['TLSv1.2'])
})

test('a SASL_SSL listener uses ssl.client.auth only with its prefix', () => {
  assert.equal(settings({ 'ssl.client.auth': 'required' })?.clientAuth, 'required')
  assert.equal(settings({ 'ssl.client.auth': 'required' }, 'SASL_SSL')?.clientAuth, 'none')
  assert.equal(settings({ 'listener.name.ssl.ssl.client.auth': 'REQUIRED' }, 'SASL_SSL')?.clientAuth, 'required')
})

test('an unusable setting is refused by its name', () => {
  const refused: Properties = {
    'ssl.keystore.location': '',
    'ssl.keystore.password': '',
    'ssl.keystore.type': 'PKCS11',
    'ssl.keystore.key': 'x',
    'ssl.enabled.protocols': 'TLSv1.1',
    'ssl.engine.factory.class': 'com.example.Factory',
    'ssl.provider': 'BCJSSE',
    'ssl.trustmanager.algorithm': 'Spiffe',
    'ssl.principal.mapping.rules': 'RULE:(/a/',
    'listener.name.ssl.ssl.client.auth': 'require',
  }
  for (const [name, value] of Object.entries(refused)) {
    const parsed = parse({ [name]: value })
    assert.deepEqual('problems' in parsed ? parsed.problems.map((it) => it.name) : [], [name])
  }
})

test('an unknown algorithm for host names causes one warning, and never turns the check off', () => {
  const name = 'ssl.endpoint.identification.algorithm'
  const parsed = parse({ [name]: 'none', 'listener.security.protocol.map': 'SSL:SSL,CONTROLLER:SSL' })
  assert('config' in parsed)
  assert.deepEqual(
    parsed.warnings.map((it) => it.name),
    [name],
  )
  assert.equal(tlsSettingsOf(parsed.config.staticConfig, { name: 'SSL', protocol: 'SSL' })?.checksHostName, true)
})

test('an invalid key of the controller listener is refused also on a broker, which only connects to it', () => {
  const name = 'listener.name.controller.ssl.client.auth'
  const parsed = parse({
    'process.roles': 'broker',
    'node.id': '2',
    listeners: 'SSL://127.0.0.1:9092',
    'listener.security.protocol.map': 'SSL:SSL,CONTROLLER:SSL',
    [name]: 'require',
  })
  assert.deepEqual('problems' in parsed ? parsed.problems.map((it) => it.name) : [], [name])
})

test('invalid mapping rules cause only a warning if no listener takes its principals from certificates', () => {
  const parsed = parse({
    'process.roles': 'broker',
    'node.id': '2',
    listeners: 'SSL://127.0.0.1:9092',
    'listener.security.protocol.map': 'SSL:PLAINTEXT,CONTROLLER:SSL',
    'ssl.principal.mapping.rules': 'RULE:(/a/',
  })
  assert('config' in parsed)
  assert.deepEqual(
    parsed.warnings.map((it) => it.name),
    ['ssl.principal.mapping.rules'],
  )
})
