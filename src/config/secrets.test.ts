import assert from 'node:assert/strict'
import { test } from 'node:test'
import { validateBrokerConfigs } from './alter.ts'
import { brokerConfigs } from './broker-configs.ts'
import { describeBroker, describeDefaultBroker } from './effective.ts'
import { unusedKeyWarning } from './setting-warnings.ts'

const secret = 'hunter2'
const passwords = [...brokerConfigs.values()].filter((it) => it.type === 'password').map((it) => it.name)
const names = [...passwords, 'plugin.api.key'].flatMap((name) => ['', 'listener.name.a.', 'listener.name.a.plain.'].map((it) => it + name))

test('no description, synonym, warning or validation error contains a password or the value of an unknown key', () => {
  assert.ok(passwords.includes('sasl.jaas.config') && passwords.includes('ssl.keystore.key'))
  const layer = new Map(names.map((name) => [name, secret]))
  const described = [
    ...describeBroker({ staticConfig: layer, dynamicDefault: layer, dynamicBroker: layer }),
    ...describeDefaultBroker(layer),
  ]
  assert.equal(described.filter((it) => layer.has(it.name) && it.isSensitive).length, 2 * layer.size)
  const messages = names.flatMap((name) => [
    unusedKeyWarning(name, secret)?.message,
    ...[true, false].map((perBroker) => validateBrokerConfigs(new Map([[name, secret]]), perBroker)),
  ])
  assert.ok(!JSON.stringify([described, messages]).includes(secret))
})

test('a delegation token key gets its own warning', () => {
  assert.match(unusedKeyWarning('delegation.token.secret.key', secret)?.message ?? '', /delegation tokens are not supported/)
})
