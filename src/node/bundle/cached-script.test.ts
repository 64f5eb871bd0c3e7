// @needs own-process
import assert from 'node:assert/strict'
import { chownSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { test, type TestContext } from 'node:test'
import { cacheDirectoryOf } from './bundle-loader.ts'
import { CachedScript, cacheFilesMax } from './cached-script.ts'

function fixture(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-code-cache-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'script.js')
  writeFileSync(path, '6 * 7')
  const cacheFiles = () => readdirSync(directory).flatMap((name) => (name === 'script.js' ? [] : join(directory, name)))
  /** Returns the state after loading, the script's result, and the state after saving. */
  const run = async (cacheDirectory: string | null = directory) => {
    const cached = new CachedScript(path, cacheDirectory)
    const outcome = `${cached.state} ${String(cached.script.runInThisContext())}`
    await cached.maybeSave()
    return `${outcome} ${cached.state}`
  }
  return { path, cacheFiles, run }
}

test('one of several first runs saves the cache, and the next run loads it', async (t) => {
  const { run } = fixture(t)
  assert.deepEqual((await Promise.all([run(), run()])).toSorted(), ['missing 42 missing', 'missing 42 saved'])
  assert.equal(await run(), 'loaded 42 loaded')
})

test('a changed script of the same length does not use the old cache, and old files are deleted', async (t) => {
  const { path, cacheFiles, run } = fixture(t)
  for (let result = 100; result <= 100 + cacheFilesMax; result += 1) {
    writeFileSync(path, String(result))
    assert.equal(await run(), `missing ${result} saved`)
  }
  assert.equal(cacheFiles().length, 1)
  assert.equal(await run(), `loaded ${100 + cacheFilesMax} loaded`)
})

test('an empty, zeroed, truncated or corrupt cache is replaced', async (t) => {
  const { cacheFiles, run } = fixture(t)
  await run()
  const [file = ''] = cacheFiles()
  const valid = readFileSync(file)
  const flipped = valid.map((byte, at) => (at === valid.length >> 1 ? byte ^ 1 : byte))
  for (const bytes of [Buffer.alloc(0), Buffer.alloc(4), Buffer.alloc(valid.length), valid.subarray(0, -1), flipped]) {
    writeFileSync(file, bytes)
    assert.equal(await run(), 'invalid 42 saved')
    assert.equal(await run(), 'loaded 42 loaded')
  }
})

test('a copy of a script does not use the cache of the original, whose path would appear in stack traces', async (t) => {
  const [original, copy] = [fixture(t), fixture(t)]
  await original.run()
  assert.equal(await copy.run(dirname(original.path)), 'missing 42 saved')
})

test("another user's cache is neither run nor replaced", { skip: process.geteuid?.() !== 0 && 'chown needs root' }, async (t) => {
  const { cacheFiles, run } = fixture(t)
  await run()
  for (const file of cacheFiles()) chownSync(file, 1234, 1234)
  assert.equal(await run(), 'missing 42 missing')
})

test('a script runs if the cache is disabled or cannot be written', async (t) => {
  const { path, cacheFiles, run } = fixture(t)
  assert.equal(await run(null), 'disabled 42 disabled')
  assert.equal(await run(join(path, 'below-a-file')), 'missing 42 missing')
  assert.deepEqual(cacheFiles(), [])
})

test("Node's variables move or disable the cache", () => {
  assert.equal(cacheDirectoryOf('/app/bundle.js', {}), '/app')
  assert.equal(cacheDirectoryOf('/app/bundle.js', { NODE_COMPILE_CACHE: '/cache' }), resolve('/cache/odradek'))
  assert.equal(cacheDirectoryOf('/app/bundle.js', { NODE_COMPILE_CACHE: '/cache', NODE_DISABLE_COMPILE_CACHE: '1' }), null)
  assert.equal(cacheDirectoryOf('/app/bundle.js', { NODE_V8_COVERAGE: '/coverage' }), null)
})
