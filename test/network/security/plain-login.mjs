// Raw connections that are authenticated with SASL PLAIN.
import assert from 'node:assert/strict'
import { connect } from '../../rig/wire.mjs'

/** @param {string} user */
export const passwordOf = (user) => `${user}-secret`

/** A PLAIN login module that accepts `users` and, as a client, logs in as the first one. @param {string[]} users */
export function plainLoginModule(users) {
  const options = [`username="${users[0]}"`, `password="${passwordOf(users[0])}"`, ...users.map((it) => `user_${it}="${passwordOf(it)}"`)]
  return `org.apache.kafka.common.security.plain.PlainLoginModule required ${options.join(' ')};`
}

/** @param {number} port @param {string} user */
export async function logIn(port, user) {
  const wire = await connect(port, 10_000)
  assert.equal((await wire.call('saslHandshake', 1, { mechanism: 'PLAIN' })).errorCode, 0)
  const { errorCode, errorMessage } = await wire.call('saslAuthenticate', 2, { authBytes: Buffer.from(`\0${user}\0${passwordOf(user)}`) })
  assert.equal(errorCode, 0, errorMessage)
  return wire
}
