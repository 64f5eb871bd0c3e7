import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { deriveKeys, deriveKeysInSteps } from '../security/sasl/scram-keys.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { saslCredentials } from './sasl-credentials.ts'

const salt = Buffer.from('salt')

for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const) {
  test(`${mechanism}: the keys derived in steps equal those of OpenSSL's PBKDF2`, () => {
    const steps = deriveKeysInSteps(mechanism, 'pässword', salt, 4097)
    let step = steps.next()
    while (step.done !== true) step = steps.next()
    assert.deepEqual(step.value, deriveKeys(mechanism, 'pässword', salt, 4097))
  })
}

test('concurrent SCRAM logins derive the keys once, yielding to the event loop, and never for too many iterations', async (t) => {
  const clock = new ManualClock()
  const yields = t.mock.method(clock, 'after')
  const credentials = saslCredentials({ clock, entropy: new Prng(1) }, { mechanism: 'SCRAM-SHA-256', username: 'a', password: 'b' })
  const logIn = async (iterations: number) => {
    const exchange = await credentials.exchange()
    const nonce = exchange.firstToken.toString().split(',r=')[1]
    return (await exchange.step(Buffer.from(`r=${nonce}x,s=${salt.toString('base64')},i=${iterations}`))).kind
  }
  const results = Promise.all([logIn(4096), logIn(4096), logIn(1_000_000), logIn(4096)])
  await clock.advance(100)
  assert.deepEqual([await results, yields.mock.callCount()], [['token', 'token', 'failure', 'token'], 8])
})
