import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ScramLogins } from './scram-logins.ts'

const mechanism = 'SCRAM-SHA-256'

function setUp() {
  const passwords = new Map(['alice', 'bob', 'node'].map((user) => [user, 'old']))
  const closed: string[] = []
  const events: string[] = []
  const logins = new ScramLogins({
    log: { write: (_level, event) => void events.push(event) },
    scramCredential(user) {
      const key = Buffer.from(passwords.get(user) ?? '')
      return key.length === 0 ? undefined : { salt: key, iterations: 4096, storedKey: key, serverKey: key }
    },
    ownLogin: (listener) => (listener === 'INTERNAL' ? { mechanism, username: 'node', password: 'old' } : null),
  })
  const logIn = (user: string, listenerName = 'CLIENT'): void =>
    logins.add({ listenerName, onClose: () => {}, revoke: () => void closed.push(`${user} ${listenerName}`) }, user, mechanism)
  return { passwords, closed, events, logins, logIn }
}

test('a snapshot ends the logins whose password changed in the skipped records, but not those of an earlier rotation', () => {
  const { passwords, closed, logins, logIn } = setUp()
  logIn('alice')
  logIn('bob')
  passwords.set('alice', 'new')
  logins.check(10)
  passwords.set('bob', 'new')
  logins.onSnapshot(20)
  logins.check(20)
  assert.deepEqual(closed, ['bob CLIENT'])
})

test("the nodes' own login stays open only between nodes, with one warning", () => {
  const { passwords, closed, events, logins, logIn } = setUp()
  logIn('node', 'INTERNAL')
  logIn('node')
  logIn('alice', 'INTERNAL')
  passwords.clear()
  logins.check(1)
  logins.check(2)
  assert.deepEqual(closed, ['node CLIENT', 'alice INTERNAL'])
  assert.deepEqual(events, ['user-connections-closed', 'user-connections-kept', 'user-connections-closed'])
})

test('a reload closes nothing until it has reached the earlier offset, or the end of a shorter log', () => {
  const { passwords, closed, logins, logIn } = setUp()
  logIn('alice')
  logIn('bob')
  logins.check(10)
  passwords.clear()
  logins.onSnapshot(0)
  logins.check(0)
  passwords.set('alice', 'older')
  logins.check(5)
  assert.deepEqual(closed, [])
  logins.check(6, { isCaughtUp: true, mayHaveChanged: false })
  assert.deepEqual(closed, ['bob CLIENT'])
})

test('a login that ends after the deletion is closed at once', () => {
  const { closed, logIn } = setUp()
  logIn('carol')
  assert.deepEqual(closed, ['carol CLIENT'])
})
