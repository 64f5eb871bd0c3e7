import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseJaasFile } from './jaas.ts'
import { loginModules } from './jaas-lookup.ts'
import { noLayer } from './layers.ts'
import { parseServerConfig, reconfigured } from './parse-server-config.ts'

type Properties = Record<string, string>

const section = (name: string): string => `${name} { ${loginModules.plain} required username="u" password="p"; };`
const acl = { 'zookeeper.set.acl': 'true' }
const digest = { ...acl, 'odradek.zookeeper.digest.username': 'd', 'odradek.zookeeper.digest.password': 'p' }

function parse(jaas: string, properties: Properties, options: Properties = {}) {
  const all = { 'broker.id': '1', 'zookeeper.connect': 'zk', listeners: 'PLAINTEXT://a:9092', 'log.dirs': '/data', ...properties }
  const file = () => ({ path: 'jaas.conf', sections: parseJaasFile(jaas) })
  const entries = Object.entries(all).map(([name, value]) => ({ name, value, line: 0 }))
  return parseServerConfig(entries, Object.assign(file, { systemProperties: new Map(Object.entries(options)) }))
}

function loginOf(jaas: string, properties: Properties, options?: Properties) {
  const parsed = parse(jaas, properties, options)
  assert.ok('config' in parsed)
  return reconfigured(parsed.config, noLayer, noLayer).zookeeper?.sasl
}

test('the ZooKeeper login is required only if znode ACLs depend on it', () => {
  assert.deepEqual(loginOf(section('Client'), acl), { username: 'u', password: 'p', isRequired: true })
  for (const properties of [{}, digest]) assert.equal(loginOf(section('Client'), properties)?.isRequired, false)
})

test('system properties select the section or disable the ZooKeeper login', () => {
  assert.equal(loginOf(section('Other'), {}, { 'zookeeper.sasl.clientconfig': 'Other' })?.username, 'u')
  assert.equal(loginOf(section('Client'), {}, { 'zookeeper.sasl.client': 'false' }), undefined)
})

test('an unusable ZooKeeper login is an error only if it is required', () => {
  for (const [jaas, problem, warns] of [
    ['Client { com.sun.security.auth.module.Krb5LoginModule required; };', /jaas.conf:1 uses Kerberos, which is not supported/, true],
    ['Client { Custom required; };', /unknown login module/, true],
    [section('Client').replace('password', 'pasword'), /needs the options username and password/, true],
    [section('KafkaServer'), /no entry in a section Client/, false],
  ] as const) {
    const refused = parse(jaas, acl)
    assert.match('problems' in refused ? JSON.stringify(refused.problems) : '', problem)
    for (const properties of [{}, digest]) {
      assert.equal(loginOf(jaas, properties), undefined)
      assert.equal(problem.test(JSON.stringify(parse(jaas, properties).warnings)), warns)
    }
  }
})

test('a chroot after each server draws a warning with the corrected value', () => {
  const warningsOf = (connect: string) => JSON.stringify(parse('', { 'zookeeper.connect': connect }).warnings)
  assert.match(warningsOf('a:2181/kafka,b:2181/kafka'), /uses only a:2181,.*after the last server: a:2181,b:2181\/kafka\./)
  assert.doesNotMatch(warningsOf('a:2181,b:2181/kafka'), /chroot/)
})
