// The arguments, passphrases and locations of `odradek backup`. Tests with clusters are in test/system/backup.
import assert from 'node:assert/strict'
import { chownSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { PassThrough } from 'node:stream'
import { after, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { start } from '../../broker/cluster-tests/backups/backup-restore-fixture.test.ts'
import { plaintext } from '../../config/plaintext.ts'
import { DirectoryStore } from '../../node/object-store/directory-store.ts'
import { create, prune, verify } from './backup-actions.ts'
import { prepareLocation, withStore } from './backup-location.ts'
import { Context } from './context.ts'
import { readPassphrase } from './password.ts'
import { readStoreConfig } from './store-config.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-backup-'))
after(() => rmSync(root, { recursive: true }))

function open(env: Record<string, string> = {}): Context {
  const [stdin, stdout, stderr] = [new PassThrough(), new PassThrough(), new PassThrough()]
  const terminal = { stdin, stdout, stderr, env, onInterrupt: () => {}, exit: () => {} }
  return new Context(terminal, { output: 'table', timeout: 10_000 }, { bootstrap: [], security: plaintext }, new AbortController().signal)
}

function write(name: string, content: string | Buffer = ''): string {
  const path = join(root, name)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content)
  return path
}

test('a passphrase is the same however it was saved', async () => {
  const phrase = 'correct h\u00f6rse'
  const texts = [phrase, `${phrase}\n`, `${phrase} \r\n\r\n`, `\ufeff${phrase}\r\n`, phrase.normalize('NFD'), phrase.replace(' ', '\u00a0')]
  for (const content of [...texts, Buffer.from(`\ufeff${phrase}\r\n`, 'utf16le')])
    assert.equal(await readPassphrase(open({ ODRADEK_BACKUP_PASSPHRASE: 'other' }), write('pass', content)), phrase)
  for (const text of texts) assert.equal(await readPassphrase(open({ ODRADEK_BACKUP_PASSPHRASE: text }), undefined), phrase)
  await assert.rejects(readPassphrase(open(), write('pass', Buffer.from(phrase, 'latin1'))), /pass: line 1 .*save it as UTF-8/)
})

test('a passphrase that is empty or has several lines is refused', async () => {
  for (const text of ['', ' \n', 'one\ntwo\n']) {
    await assert.rejects(readPassphrase(open(), write('pass', text)), /passphrase as the only line/)
    await assert.rejects(readPassphrase(open({ ODRADEK_BACKUP_PASSPHRASE: text }), undefined), /only line of ODRADEK_BACKUP_PASSPHRASE/)
  }
})

test('a path is a location, but a mistyped URL does not become a directory', () => {
  const urlOf = (from: string): string => readStoreConfig({ from }, {}, () => {}, '--to').url
  for (const path of ['backups', '../a b/#1?', 'at-12:00']) assert.equal(urlOf(path), pathToFileURL(path).href)
  for (const text of ['', 's3:/bucket', 's3//bucket', 'S3://bucket', 'gs://bucket', 'root@host:/backups'])
    assert.throws(() => urlOf(text), /--to (must be|is empty)/, text)
})

test('a location without backups says what it holds', async () => {
  write('nested/prod/odradek-backup/backups/file')
  write(`tiered/cluster/events-${'A'.repeat(22)}/0/file`)
  const check = (name: string) => verify(open(), [], { from: join(root, name) })
  await assert.rejects(check('nested'), /There are some in .*prod\.$/)
  await assert.rejects(check('tiered'), /tiered storage, from which "odradek tiering restore"/)
})

test('prune exits with 3 while a damaged manifest keeps it from deleting objects', async () => {
  const from = join(root, 'damaged')
  write('damaged/odradek-backup/backups/20260102T030405Z-0123abcd.pruned')
  assert.equal(await prune(open(), [], { from, dryRun: false }), 0)
  write('damaged/odradek-backup/backups/20260103T030405Z-0123abcd.manifest', 'garbage')
  for (const dryRun of [true, false]) assert.equal(await prune(open(), [], { from, dryRun }), 3)
})

test("root gives a new location to its parent's owner", { skip: process.geteuid?.() !== 0 && 'chown needs root' }, async () => {
  chownSync(dirname(write('home/file')), 1234, 1235)
  const [context, from] = [open(), join(root, 'home/backups')]
  await withStore(context, { from }, (store) => prepareLocation(context, store, from, { newLocation: true, dryRun: false }))
  assert.equal(statSync(from).uid, 1234)
})

test('create exits with 3 only while its new objects are archived', async (t) => {
  const { world, bucket, store, backUp, restore, data } = await start()
  await backUp([{ logs: [{ batches: [data(0, ['a'])] }] }])
  await restore()
  for (const name of ['put', 'get', 'list', 'delete'] as const) t.mock.method(DirectoryStore.prototype, name, store[name].bind(store))
  const context = Object.assign(open(), { client: world.admin() })
  // Loads the store's module, for which simulated time would not wait.
  await withStore(context, { from: root }, () => Promise.resolve())
  const status = () => world.run(create(context, [], { to: root, allowOmissions: true, dryRun: false }))
  bucket.onChange = (key) => {
    if (key.endsWith('.batches')) bucket.archive.set(key, 'archived')
  }
  assert.equal(await status(), 3)
  bucket.onChange = () => {}
  assert.equal(await status(), 0)
})
