// Timing cannot be asserted reliably, so this test shows instead that crypto.timingSafeEqual decides whether a password is right.
import assert from 'node:assert/strict'
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { dist } from '../../rig/build.mjs'

const load = (name) => import(pathToFileURL(join(dist, 'network', 'security', 'sasl', name)).href)
const { plainServerExchange } = await load('plain.js')
const { deriveKeys } = await load('scram-keys.js')
const { ScramServerExchange } = await load('scram-server.js')

const wrongLogins = {
  PLAIN: () => plainServerExchange(new Map([['user', 'right']])).step(Buffer.from('\0user\0wrong, and longer')),
  SCRAM() {
    const mechanism = 'SCRAM-SHA-256'
    const keys = deriveKeys(mechanism, 'right', Buffer.from('salt'), 4096)
    const exchange = new ScramServerExchange({ mechanism, credentialOf: () => keys, serverNonce: 'server', decoyKey: 'key' })
    exchange.step(Buffer.from('n,,n=user,r=client'))
    return exchange.step(Buffer.from(`c=biws,r=clientserver,p=${Buffer.alloc(32).toString('base64')}`))
  },
}

for (const [mechanism, logIn] of Object.entries(wrongLogins)) {
  test(`SEC-5: only a constant-time comparison rejects a wrong ${mechanism} password`, (t) => {
    assert.equal(logIn().kind, 'failure')
    const comparison = t.mock.method(crypto, 'timingSafeEqual', () => true)
    syncBuiltinESMExports()
    try {
      assert.equal(logIn().kind, 'success')
    } finally {
      comparison.mock.restore()
      syncBuiltinESMExports()
    }
  })
}
