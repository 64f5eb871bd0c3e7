// @tier integration
// @needs only-cpu
// @seconds 4
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encrypt } from '../../network/security/passphrase-encryption.ts'
import { Location } from './location-fixture.test.ts'
import { type Manifest, objectsOf, sha256Of } from './manifest.ts'
import { checkPassphrase, cipherOf } from './passphrase.ts'
import { Repository } from './repository.ts'
import { noSettings } from './settings-format.ts'
import { verifyBackups } from './verify.ts'

const encrypted = { passphrase: 'first', encrypts: true }
const countOf = ({ topics }: Manifest): number => [...objectsOf(topics)].length

test('encrypted records are unreadable in the store, and a change is detected despite a matching checksum', async () => {
  const at = new Location()
  const backup = await at.backUp(encrypted)
  const [object] = objectsOf(backup.topics)
  assert.ok(object)
  const stored = Buffer.from(await at.run(at.store.get(object.key)))
  assert.ok(!stored.includes(backup.id))
  assert.deepEqual((await at.run(verifyBackups(at.store, at.deps))).damaged, [])
  assert.throws(() => cipherOf(backup, undefined), /is encrypted/)
  assert.throws(() => cipherOf(backup, 'second'), /does not open/)
  const reader = new Repository(at.store, at.deps, cipherOf(backup, 'first'))
  assert.equal(String(await at.run(reader.readObject(object))), `${backup.id} from 0`)
  assert.equal(String(await at.run(reader.readUnchecked(object, 8))), backup.id.slice(0, 8))
  await assert.rejects(at.run(reader.readObject({ ...object, nextOffset: 11 })), /fails authentication/)
  stored.writeUInt8(stored.readUInt8(30) ^ 1, 30)
  await at.run(at.store.put(object.key, stored))
  await assert.rejects(at.run(reader.readObject({ ...object, sha256: sha256Of(stored) })), /fails authentication/)
})

test('a series changes its passphrase or turns plain only on request, and shares no objects between keys', async () => {
  const at = new Location()
  await at.backUp()
  await assert.rejects(at.backUp({ encrypts: true }), /needs a passphrase/)
  const first = await at.backUp(encrypted)
  assert.deepEqual([countOf(first), countOf(await at.backUp(encrypted))], [1, 2])
  await assert.rejects(at.backUp({ clusterId: 'rebuilt' }), /--no-encrypt/)
  const changed = { passphrase: 'second', encrypts: true }
  for (const isFull of [false, true]) {
    await assert.rejects(at.backUp({ passphrase: 'first', isFull }), /--no-encrypt/)
    await assert.rejects(at.backUp({ ...changed, isFull }), /--new-passphrase/)
  }
  const interrupted = await at.run(at.start({ ...changed, isNewPassphrase: true }))
  await at.run(interrupted.checkpoint(await at.run(at.copy(interrupted))))
  assert.equal(countOf(await at.backUp({ ...changed, isNewPassphrase: true })), 2)
  const last = await at.backUp(changed)
  assert.equal(countOf(last), 3)
  assert.deepEqual(await at.run(checkPassphrase(at.store, at.deps, 'first', [])), [{ id: last.id, opens: false }])
  assert.deepEqual(await at.run(checkPassphrase(at.store, at.deps, 'first', [first.id])), [{ id: first.id, opens: true }])
  const plain = await at.backUp({ encrypts: false })
  assert.deepEqual([plain.encryption, countOf(plain)], [undefined, 1])
})

test('a passphrase that encrypts only users is checked too, also after a backup without them', async () => {
  const at = new Location()
  const run = await at.run(at.start())
  const settings = { ...noSettings, users: encrypt(Buffer.from('users'), 'first', Buffer.alloc(16), Buffer.alloc(12)) }
  const topics = await at.run(at.copy(run))
  await at.run(run.finish({ cutAt: at.clock.wall(), copiedBytes: 0, topics, groupOffsets: [], settings, omissions: [] }))
  await at.backUp()
  await assert.rejects(at.backUp({ passphrase: 'second' }), /does not open the previous backup/)
  assert.equal(countOf(await at.backUp({ passphrase: 'first' })), 3)
})
