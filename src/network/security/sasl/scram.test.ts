import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ServerStep } from './mechanism.ts'
import { deriveKeys, hmac, type ScramCredential, type ScramKeys, xor } from './scram-keys.ts'
import { ScramServerExchange } from './scram-server.ts'

const mechanism = 'SCRAM-SHA-256'
/** RFC 7677, section 3. */
const clientNonce = 'rOprNGfwEbeRWgbNEkqO'
const serverNonce = '%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0'
const nonce = clientNonce + serverNonce
const rfc = {
  clientFirst: `n,,n=user,r=${clientNonce}`,
  serverFirst: `r=${nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`,
  clientFinal: `c=biws,r=${nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`,
  serverFinal: 'v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=',
}
const keys = deriveKeys(mechanism, 'pencil', Buffer.from('W22ZaJ0SNY7soEsUEjb6gQ==', 'base64'), 4096)

function server(users: ReadonlyMap<string, ScramCredential> = new Map([['user', keys]]), ownNonce = serverNonce) {
  const exchange = new ScramServerExchange({ mechanism, credentialOf: (user) => users.get(user), serverNonce: ownNonce, decoyKey: 'key' })
  return (message: string) => exchange.step(Buffer.from(message))
}

const textOf = (step: ServerStep): string => (step.kind === 'failure' ? `failure: ${step.cause}` : step.token.toString())

/** Logs in with a correct proof over the given messages, so only the server's other checks can reject them. */
function logIn(header: string, bare: string, withoutProof: string, send = server(), own: ScramKeys = keys): ServerStep {
  const first = send(header + bare)
  if (first.kind !== 'challenge') return first
  const proof = xor(own.clientKey, hmac(mechanism, own.storedKey, `${bare},${first.token.toString()},${withoutProof}`))
  return send(`${withoutProof},p=${proof.toString('base64')}`)
}

const bare = `n=user,r=${clientNonce}`
const finalFor = (header: string): string => `c=${Buffer.from(header).toString('base64')},r=${nonce}`

test('the server follows the example of RFC 7677', () => {
  const send = server()
  assert.equal(textOf(send(rfc.clientFirst)), rfc.serverFirst)
  assert.deepEqual(send(rfc.clientFinal), { kind: 'success', user: 'user', token: Buffer.from(rfc.serverFinal) })
})

test('SEC-12: a recorded login cannot be replayed, and a change to any character of it fails', () => {
  const replayed = server(undefined, 'another-nonce')
  replayed(rfc.clientFirst)
  assert.match(textOf(replayed(rfc.clientFinal)), /^failure: the nonce/)
  const change = (text: string, at: number): string => text.slice(0, at) + (text[at] === 'A' ? 'B' : 'A') + text.slice(at + 1)
  const messages = [
    ...Array.from(rfc.clientFirst, (_, at) => [change(rfc.clientFirst, at), rfc.clientFinal] as const),
    ...Array.from(rfc.clientFinal, (_, at) => [rfc.clientFirst, change(rfc.clientFinal, at)] as const),
  ]
  for (const [first, final] of messages) {
    const send = server()
    assert.ok(send(first).kind === 'failure' || send(final).kind === 'failure', `${first} ${final}`)
  }
})

test('SEC-12: a valid proof does not excuse a wrong nonce or channel binding', () => {
  assert.match(textOf(logIn('n,,', bare, `c=biws,r=${clientNonce}`)), /the nonce of the final/)
  assert.match(textOf(logIn('n,,', bare, `c=biws,r=${clientNonce}${nonce}`)), /librdkafka before 2\.6\.1/)
  assert.match(textOf(logIn('n,,', bare, finalFor('y,,'))), /channel binding differs/)
  assert.match(textOf(logIn('y,,', bare, finalFor('n,,'))), /channel binding differs/)
  assert.equal(logIn('y,,', bare, finalFor('y,,')).kind, 'success')
  assert.match(textOf(logIn('p=tls-unique,,', bare, finalFor('p=tls-unique,,'))), /requires channel binding/)
})

test('SEC-1: the authorization id must be empty or the user name', () => {
  assert.match(textOf(logIn('n,a=admin,', bare, finalFor('n,a=admin,'))), /authorization id differs/)
  assert.equal(logIn('n,a=user,', bare, finalFor('n,a=user,')).kind, 'success')
  assert.equal(logIn('n,a=user,', bare, finalFor('n,,')).kind, 'success')
})

test('names are unescaped once, and unknown extensions are ignored unless they are mandatory', () => {
  const step = logIn('n,,', `n=a=2Cb=3D2Cé,r=${clientNonce},trace=1`, `${finalFor('n,,')},x=y`, server(new Map([['a,b=2Cé', keys]])))
  assert.equal(step.kind === 'success' && step.user, 'a,b=2Cé')
  for (const message of [
    '',
    'n,,',
    'n,,n=,r=x',
    'n,,n=a=b,r=x',
    'n,,n=a,r=',
    'n,,n=a,r=x y',
    'n,,m=1,n=a,r=x',
    'n,,n=a,r=x,',
    'n,x,n=a,r=x',
  ])
    assert.equal(textOf(server()(message)), 'failure: the first SCRAM message is malformed', message)
  assert.match(textOf(server()(`n,,${bare},tokenauth=true`)), /delegation tokens are not supported/)
})

test('an unknown user gets a stable salt and fails like a wrong password', () => {
  const challenge = (user: string): string => textOf(server()(`n,,n=${user},r=${clientNonce}`))
  assert.match(challenge('nobody'), /^r=.*,s=[\w+/=]{32,36},i=4096$/)
  assert.equal(challenge('nobody'), challenge('nobody'))
  assert.notEqual(challenge('nobody'), challenge('somebody'))
  const unknown = logIn('n,,', bare, finalFor('n,,'), server(new Map()))
  const wrong = logIn('n,,', bare, finalFor('n,,'), server(), deriveKeys(mechanism, 'pen', keys.salt, 4096))
  assert.deepEqual(unknown, { kind: 'failure', user: 'user', cause: 'the user has no SCRAM-SHA-256 credential' })
  assert.deepEqual(wrong, { kind: 'failure', user: 'user', cause: 'wrong password' })
})

test('a user who is deleted during the exchange, or whose credential is too weak, cannot log in', () => {
  const users = new Map([['user', keys]])
  const send = server(users)
  send(rfc.clientFirst)
  users.clear()
  assert.equal(send(rfc.clientFinal).kind, 'failure')
  const weak = deriveKeys(mechanism, 'pencil', keys.salt, 1)
  assert.match(textOf(logIn('n,,', bare, finalFor('n,,'), server(new Map([['user', weak]])), weak)), /fewer than 4096 iterations/)
})

test('passwords are not normalized, as in Kafka', () => {
  assert.notDeepEqual(deriveKeys(mechanism, '\u2168', keys.salt, 1).storedKey, deriveKeys(mechanism, 'IX', keys.salt, 1).storedKey)
})
