// @tier integration
// @needs only-cpu
// @seconds 7
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { encrypt } from '../../network/security/passphrase-encryption.ts'
import { catalogKey } from './keys.ts'
import { Location, orders } from './location-fixture.test.ts'
import { encodeManifest, encryptManifest, headerEnd, type Manifest, objectsOf, sha256Of } from './manifest.ts'
import { checkPassphrase, cipherOf } from './passphrase.ts'
import { planPrune } from './prune.ts'
import { RecordCipher } from './record-cipher.ts'
import { Repository } from './repository.ts'
import { BackupRun } from './run.ts'
import { noSettings } from './settings-format.ts'
import { verifyBackups } from './verify.ts'

const encrypted = { passphrase: 'first' }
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
    await assert.rejects(at.backUp({ isFull }), /--no-encrypt/)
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
  assert.equal(countOf(await at.backUp({ passphrase: 'first', encrypts: false })), 3)
})

test('a passphrase encrypts a series that was plain with a full copy, and its earlier backups still open', async () => {
  const at = new Location()
  const plain = await at.backUp({ ...encrypted, encrypts: false })
  const warnings: string[] = []
  const options = { ...encrypted, onWarning: (it: string) => void warnings.push(it) }
  assert.deepEqual([countOf(await at.backUp(options)), countOf(await at.backUp(options))], [1, 2])
  assert.equal(warnings.length, 1)
  assert.match(warnings.join(), /Earlier backups stay readable until you prune them/)
  const [object] = objectsOf(plain.topics)
  assert.ok(object)
  assert.equal(String(await at.run(new Repository(at.store, at.deps, cipherOf(plain, 'first')).readObject(object))), `${plain.id} from 0`)
})

const replace = (at: Location, id: string, bytes: Buffer) => at.bucket.objects.set(catalogKey(id, 'manifest'), { bytes, modifiedAt: 0 })
const verify = (at: Location, passphrase = 'first') => at.run(verifyBackups(at.store, at.deps, { passphrase }))

test('every series of an encrypted location needs its key, from the first checkpoint on', async () => {
  const at = new Location()
  const run = await at.run(at.start(encrypted))
  await at.run(run.checkpoint(await at.run(at.copy(run))))
  await assert.rejects(at.backUp({ selection: ['orders'] }), /location is encrypted/)
  const { encryption } = await at.backUp({ passphrase: 'first' })
  assert.ok(encryption?.wrappedKey)
  for (const series of [{ selection: ['orders'] }, { clusterId: 'other' }]) {
    await assert.rejects(at.backUp(series), /location is encrypted/)
    await assert.rejects(at.backUp({ ...series, passphrase: 'second', encrypts: true }), /does not open/)
    assert.deepEqual((await at.backUp({ ...series, passphrase: 'first', isNewPassphrase: true })).encryption, encryption)
  }
})

test('--no-encrypt exempts only its series, and each of its runs warns', async () => {
  const at = new Location()
  const first = await at.backUp(encrypted)
  const warnings: string[] = []
  const series = { selection: ['orders'], onWarning: (it: string) => void warnings.push(it) }
  await at.backUp({ ...series, encrypts: false })
  let plain = first
  for (let count = 1; count < 20; count += 1) plain = await at.backUp(series)
  assert.equal(plain.encryption, undefined)
  assert.equal(warnings.filter((it) => it.includes('readable records')).length, 20)
  await assert.rejects(at.backUp({ selection: ['other'] }), /location is encrypted/)
  const report = await verify(at)
  assert.deepEqual(report.authenticated, [first.id])
  assert.match(report.warnings.join(), /Not authenticated/)
  assert.deepEqual((await at.backUp({ ...series, ...encrypted })).encryption, first.encryption)
  await assert.rejects(at.backUp(series), /location is encrypted/)
})

test('neither plain backups of 0.6.0 nor damaged manifests end the encryption', async () => {
  const at = new Location()
  const first = await at.backUp(encrypted)
  for (let count = 0; count < 20; count += 1) {
    const plain = await at.backUp({ encrypts: false })
    replace(at, plain.id, encodeManifest({ ...plain, isPlainByChoice: undefined }))
  }
  await assert.rejects(at.backUp(), /location is encrypted/)
  assert.deepEqual((await at.backUp({ passphrase: 'first' })).encryption, first.encryption)
  for (const id of await at.run(at.repository.backupIds())) replace(at, id, Buffer.from('damaged'))
  await assert.rejects(at.backUp(), /may be encrypted/)
  assert.equal(countOf(await at.backUp(encrypted)), 1)
})

test('an edited manifest is not authenticated, and no run copies from it', async () => {
  const at = new Location()
  const first = await at.backUp(encrypted)
  const last = await at.backUp({ ...encrypted, selection: ['orders'] })
  const cipher = cipherOf(last, 'first') ?? assert.fail()
  const { entropy } = at.deps.ports
  const { salt, check, wrappedKey } = cipher.encryption
  const [, line = ''] = encryptManifest(last, cipher, entropy).toString().split('\n')
  const { mac } = JSON.parse(line) as { mac: string }
  const keepingMac = Object.assign(cipherOf(last, 'first') ?? assert.fail(), { macOf: () => mac })
  const edits = [
    [encryptManifest({ ...last, excluded: ['added'] }, keepingMac, entropy), /fails authentication/],
    [encryptManifest(last, cipher, entropy, 'checkpoint'), /fails authentication/],
    [encodeManifest({ ...last, encryption: { salt, check, wrappedKey } }), /fails authentication/],
    [encodeManifest({ ...last, encryption: { salt, check } }), /Not authenticated/],
    [encodeManifest({ ...last, encryption: undefined }), /Not authenticated/],
  ] as const
  for (const [bytes, finding] of edits) {
    replace(at, last.id, bytes)
    const { authenticated, unreadable, warnings } = await verify(at)
    assert.deepEqual(authenticated, [first.id])
    assert.match(unreadable[0]?.message ?? warnings.join(), finding)
    assert.deepEqual((await at.run(at.start(encrypted))).previous(orders, 0), first.topics[0]?.partitions[0])
  }
})

test('a changed byte anywhere in an encrypted manifest is damage, also if the checksums match', async () => {
  const at = new Location()
  const { id } = await at.backUp({ ...encrypted, selection: ['orders'] })
  const original = await at.run(at.store.get(catalogKey(id, 'manifest')))
  const header = JSON.parse(original.toString().split('\n')[1] ?? '') as { outlineBytes: number; encryption: object }
  const content = original.subarray(headerEnd(original))
  const forge = (fields: object, bytes = content): void => {
    const line = JSON.stringify({ ...header, ...fields, contentSha256: sha256Of(bytes) })
    replace(at, id, Buffer.concat([Buffer.from(`odradek-backup 3 ${sha256Of(line)}\n${line}\n`), bytes]))
  }
  const problem = async (passphrase: string) => (await verify(at, passphrase)).unreadable[0]?.message ?? 'intact'
  forge({})
  assert.equal(await problem('first'), 'intact')
  for (const position of [20, header.outlineBytes + 30, content.length - 1]) {
    const changed = Buffer.from(content)
    changed.writeUInt8(changed.readUInt8(position) ^ 1, position)
    replace(at, id, Buffer.concat([original.subarray(0, headerEnd(original)), changed]))
    assert.match(await problem(''), /does not match its checksum/)
    forge({}, changed)
    assert.match(await problem('first'), /fails authentication/)
  }
  for (const fields of [{ selection: null }, { secrets: '' }, { outlineBytes: 0 }, { mac: undefined }]) {
    forge(fields)
    assert.match(await problem('first'), /fails authentication/)
  }
  forge({ encryption: undefined })
  assert.match(await problem('first'), /header.encryption is invalid/)

  // The outline of a header with another key must not pass as the backup.
  forge({ encryption: { ...header.encryption, check: '' } })
  const outline = await at.run(new Repository(at.store, at.deps).withPassphrase('first').readManifest(id))
  assert.throws(() => cipherOf(outline, 'first'), /does not open/)
  replace(at, id, encodeManifest({ ...outline, isOutline: undefined, topics: [] }))
  assert.equal((await verify(at)).authenticated.length, 0)
})

test('a series of chosen topics goes on under a new key, and prune keeps the last backup of the old key within its reach', async () => {
  const at = new Location()
  const series = { ...encrypted, selection: ['orders'] }
  const changed = { ...series, passphrase: 'second', isNewPassphrase: true }
  const backups: Manifest[] = []
  for (const options of [series, series, changed, changed, changed]) backups.push(await at.backUp(options))
  assert.deepEqual(
    backups.map((it) => [it.worseThan, it.drops, it.formerTopics]),
    backups.map(() => [[], [], []]),
  )
  const ids = backups.map((it) => it.id)
  const daily = await at.run(planPrune(at.store, at.deps, { keepDaily: 1 }))
  assert.deepEqual(daily.kept, [ids[1], ids[4]])
  assert.match(daily.warnings.join(), /the last one with its key/)
  const last = await at.run(planPrune(at.store, at.deps, { keepLast: 1 }))
  assert.deepEqual([last.kept, last.lastCopies], [[ids[4]], []])
})

test('with the old passphrase, a new one needs no full copy, also after an interrupted change', async () => {
  const at = new Location()
  const first = await at.backUp(encrypted)
  const warnings: string[] = []
  const change = { passphrase: 'second', isNewPassphrase: true, oldPassphrase: 'first', onWarning: (it: string) => void warnings.push(it) }
  await assert.rejects(at.backUp({ ...change, oldPassphrase: 'second' }), /old passphrase does not open/)
  const interrupted = await at.run(at.start(change))
  await at.run(interrupted.checkpoint(await at.run(at.copy(interrupted))))
  assert.match(warnings.join(), /revokes nothing/)
  const last = await at.backUp(change)
  assert.equal(countOf(last), 3)
  await assert.rejects(at.backUp(encrypted), /does not open/)
  const [oldest = assert.fail()] = objectsOf(last.topics)
  assert.equal(String(await at.run(new Repository(at.store, at.deps, cipherOf(last, 'second')).readObject(oldest))), `${first.id} from 0`)
})

test('two first runs at once both stay readable, and each series continues', async () => {
  const at = new Location()
  const series = [null, ['orders']].map((selection) => ({ ...encrypted, clusterId: 'cluster', selection }))
  const runs = await at.run(Promise.all(series.map((it) => BackupRun.start(new Repository(at.store, at.deps), it))))
  for (const run of runs) await at.run(at.finish(run, await at.run(at.copy(run))))
  for (const options of series) assert.equal(countOf(await at.backUp(options)), 2)
  assert.equal((await verify(at)).authenticated.length, 4)
})

test('a run with the passphrase encrypts, whatever the headers of later plain backups say', async () => {
  for (const isPlainByChoice of [true, false]) {
    const at = new Location()
    const first = await at.backUp(encrypted)
    for (let count = 0; count < 20; count += 1) {
      const plain = await at.backUp({ encrypts: false })
      replace(at, plain.id, encodeManifest({ ...plain, isPlainByChoice }))
    }
    const warnings: string[] = []
    assert.deepEqual((await at.backUp({ passphrase: 'first', onWarning: (it) => warnings.push(it) })).encryption, first.encryption)
    assert.match(warnings.join(), /The previous backup is not encrypted/)
  }
})

test('a resumed run copies nothing from a checkpoint that is edited or plain', async () => {
  const at = new Location()
  const first = await at.backUp(encrypted)
  for (const encrypts of [true, false]) {
    const run = await at.run(at.start({ ...encrypted, encrypts }))
    await at.run(run.checkpoint(await at.run(at.copy(run))))
    const progress = await at.run(at.repository.readManifest(run.id, 'checkpoint'))
    await at.run(at.store.put(catalogKey(run.id, 'checkpoint'), encodeManifest(progress)))
    await assert.rejects(at.backUp(), /location is encrypted/)
    assert.deepEqual((await at.run(at.start({ passphrase: 'first' }))).previous(orders, 0), first.topics[0]?.partitions[0])
  }
})

test('encrypted users do not pass as a wrapped key', () => {
  const users = Buffer.from([1, 0])
  const wrappedKey = encrypt(users, 'first', Buffer.alloc(16), Buffer.alloc(12))
  for (const key of [users, Buffer.alloc(0)]) {
    const check = createHmac('sha256', key).update('check').digest('base64')
    assert.equal(RecordCipher.open('first', { salt: '', check, wrappedKey }), null)
  }
})
