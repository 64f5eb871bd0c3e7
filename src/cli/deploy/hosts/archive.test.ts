import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { linkSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { gunzipSync, gzipSync } from 'node:zlib'
import { supportPath } from '../../../admin/release-support.ts'
import { skipOutsideLinux } from '../../../node/system/platform-fixture.test.ts'
import { releaseIn } from './archive.ts'
import { archiveOf, supportOf } from './packed-release.ts'

/** GNU tar packed odradek-1 with the file dist/main, which holds "x", and the link bin/odradek to it. */
const linked = Buffer.from(
  'H4sIAAAAAAAAA8tPKUpMSc3WNdRPyszTz4fwGKgLDIDA3NwcTAMBOo3JNjQ2MzBiUDDS09NPySwu0c9NzMyjspvgoLS4JLFIQYFWxg92kA+Pf9qF' +
    'NChSzUxM8MS/IVr8GxqZmjIoGFDdJVjACI//ioF2wCgYBaNgFIyCAQEAolBFsAAKAAA=',
  'base64',
)

function tree(t: TestContext, paths: readonly string[]) {
  const cwd = mkdtempSync(join(tmpdir(), 'odradek-archive-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  for (const path of paths) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true })
    writeFileSync(join(cwd, path), path)
  }
  return { cwd, pack: (...words: string[]) => execFileSync('tar', ['-czf', '-', ...words], { cwd }) }
}

test('a release whose program is a link has the same digest on every system', async () => {
  const hashed = ['./bin/odradek', 12, '../dist/main./dist/main', 1, 'x'].join('\0')
  const digest = createHash('sha256').update(hashed).digest('hex')
  assert.deepEqual(await archiveOf(linked, 'a'), { name: 'odradek-1', digest, bytes: linked })
})

test("each tar format gives the digest of the host's directory", skipOutsideLinux('needs GNU tar and symbolic links'), async (t) => {
  const long = `${'d'.repeat(80)}/${'é'.repeat(30)}`
  const paths = ['bin/odradek', 'a/b', 'a-b', 'a.b', 'B', long, '._a/b', 'a/x.code-cache', '.staged']
  const { cwd, pack } = tree(t, ['._r', ...paths.map((it) => `r+2/${it}`)])
  const release = join(cwd, 'r+2')
  linkSync(join(release, 'B'), join(release, 'hard'))
  for (const format of ['ustar', 'gnu', 'pax']) {
    symlinkSync(format === 'ustar' ? 'a' : long, join(release, format))
    for (const top of ['.', 'r+2']) {
      const { name, digest } = await archiveOf(pack(`--format=${format}`, top), 'a')
      assert.deepEqual({ name, digest }, releaseIn(release), format)
    }
  }
})

test('a damaged archive, and one without exactly one release, are refused', async (t) => {
  const damaged = [linked.subarray(0, 60), gzipSync(gunzipSync(linked).subarray(0, 1024)), gzipSync(gunzipSync(linked).fill('y', 0, 1))]
  for (const bytes of damaged) await assert.rejects(archiveOf(bytes, 'a'), { exitCode: 64, message: /^Cannot unpack a: / })
  const { pack } = tree(t, ['r/bin/odradek', 'other/file'])
  for (const top of ['.', 'other']) await assert.rejects(archiveOf(pack(top), 'a'), /a is not a release archive/)
})

test('the files of an archive tell what it supports, whatever its name', skipOutsideLinux('needs GNU tar'), async (t) => {
  const { cwd, pack } = tree(t, ['r/bin/odradek', 'r/dist/app/main.js'])
  const supportWith = async (path: string, text: string) => {
    writeFileSync(join(cwd, 'r', path), text)
    return supportOf(await archiveOf(pack('.'), 'a'))
  }
  await assert.rejects(supportWith('package.json', '{"version":"0.6.0"}'), { exitCode: 64, message: /^Odradek 0.6.0 is too old/ })
  await assert.rejects(supportWith('package.json', '{"version":"0.8.0"}'), /r lacks dist\/app\/support.json/)
  const stated = { features: [{ name: 'f', min: 1, max: 2 }], queueControl: 3, keys: ['k'] }
  assert.deepEqual(await supportWith(supportPath, JSON.stringify({ ...stated, later: true })), stated)
  await assert.rejects(supportWith(supportPath, '{}'), /Cannot read dist\/app\/support.json of r: /)
  await supportWith(supportPath, JSON.stringify(stated))
  await assert.rejects(supportWith('package.json', '{"version":"0.7.0"}'), /Odradek 0.7.0 is too old/)
})
