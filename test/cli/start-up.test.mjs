// Checks which code a node loads at start-up. V8's coverage report lists every script of every thread.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { dist, load } from '../rig/build.mjs'
import { startCluster } from '../rig/cluster.mjs'
import { root } from '../rig/peers.mjs'
import { temporaryDirectory, until } from '../rig/processes.mjs'

/** Each further package slows every start. Load it on first use with `lazyPackage` or `import()`. */
const packagesAtStart = /^(commander|properties-file|@node-rs\/crc32-sse42|fs-native-extensions|require-addon|which-runtime|bare-.*)$/
const lazyBuiltIns = ['node:http2', 'node:https', 'node:tls']
/** Files and directories of features that are switched off or not yet used. */
const lazySources = [
  'dist/admin/bucket-restore/',
  'dist/admin/http/console.js',
  'dist/admin/http/schema-registry/',
  'dist/admin/restore-engine/',
  'dist/admin/schema-registry/',
  'dist/api/',
  'dist/broker/mirroring/mirror-manager.js',
  'dist/broker/schema-registry/registry.js',
  'dist/broker/tiered-storage/remote-log-manager.js',
  'dist/broker/tiered-storage/topics/',
  'dist/broker/timers/mover-client.js',
  'dist/cli/cluster/run.js',
  'dist/cli/dev/dev-command.js',
  'dist/client/registry/',
  'dist/coordinators/schemas/',
  'dist/log/remote/remote-reader.js',
  'dist/log/remote/segment-objects.js',
  'dist/metadata/zookeeper/quorum/for-node.js',
  'dist/network/server/oauth/jwt-validator.js',
  'dist/node/brokers/parent.js',
  'dist/node/metrics/scraper.js',
  'dist/node/object-store/directory-store.js',
  'dist/node/object-store/s3-store.js',
  'dist/node/tls/tls-acceptor.js',
  'dist/schemas/',
  'dist/testing/',
]

/**
 * The source files that a script has run. The bundler names each in a comment or, in the bundles for the code cache, in an initializer.
 * @param {import('node:inspector').Profiler.ScriptCoverage} script
 */
function sourcesOf({ url, functions }) {
  if (!url.startsWith('file:') || url.includes('/node_modules/')) return []
  const bundled = readFileSync(fileURLToPath(url), 'utf8').matchAll(/^\/\/ (dist\/\S+)$/gm)
  const called = functions.filter(({ ranges }) => ranges[0].count > 0).map(({ functionName }) => functionName)
  return [url.slice(url.lastIndexOf('dist/')), ...Array.from(bundled, ([, name]) => name), ...called]
}

const skip = process.platform === 'win32' && 'needs SIGTERM: a killed process writes no coverage report'

test('a plaintext node loads no code of features that are switched off', { skip }, async () => {
  const coverage = temporaryDirectory('coverage')
  const cluster = await startCluster({
    nodes: 1,
    kind: 'odradek',
    security: 'plaintext',
    dynamicQuorum: true,
    http: true,
    start: false,
  })
  try {
    const [node] = cluster.nodes
    node.environment = { NODE_V8_COVERAGE: coverage }
    node.spawn()
    await until('the node starts', () => readFileSync(node.logFile, 'utf8').includes('(node-started)'))
    node.kill('SIGTERM')
    await node.waitDown()
  } finally {
    await cluster.stop()
  }
  const scripts = readdirSync(coverage).flatMap((name) => JSON.parse(readFileSync(join(coverage, name), 'utf8')).result)
  const urls = scripts.map(({ url }) => url)
  const sources = scripts.flatMap(sourcesOf)
  for (const name of ['dist/broker/broker-node.js', 'dist/controller/controller-node.js', 'dist/admin/http/listener.js'])
    assert.ok(sources.includes(name), `the report covers ${name}`)

  const packages = new Set(urls.flatMap((url) => /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(url)?.[1] ?? []))
  const unexpected = [
    ...[...packages].filter((name) => !packagesAtStart.test(name)),
    ...lazyBuiltIns.filter((name) => urls.includes(name)),
    ...sources.filter((name) => lazySources.some((prefix) => name.startsWith(prefix))),
  ]
  assert.deepEqual(unexpected, [])
  for (const name of lazySources) assert.ok(existsSync(join(root, name)), `${name} was renamed; update this test`)
})

test('both threads of a node save a code cache that V8 accepts in another process', async (t) => {
  const { CachedScript } = await load('node/bundle/cached-script.js')
  const cache = temporaryDirectory('code-cache')
  const cluster = await startCluster({ nodes: 1, kind: 'odradek', start: false })
  t.after(() => cluster.stop())
  const [node] = cluster.nodes
  node.environment = { NODE_COMPILE_CACHE: cache }
  node.spawn()
  const directory = join(cache, 'odradek')
  await until('two caches exist', () => existsSync(directory) && readdirSync(directory).length === 2)
  for (const name of ['server-command-bundle.js', 'controller-thread-bundle.js'])
    await until(`the cache of ${name} is valid`, () => new CachedScript(join(dist, 'app', name), directory).state === 'loaded')
})

test('the CommonJS libraries require no package that is only an ES module, which Jest would refuse', () => {
  const texts = ['api', 'client', 'kafkajs', 'opentelemetry', 'testing'].map((name) =>
    readFileSync(join(dist, 'app', `${name}.cjs`), 'utf8'),
  )
  const calls = texts.flatMap((text) => text.match(/\brequire\(\s*"[@\w][^":]*"\)/g) ?? [])
  assert.ok(calls.length > 0)
  execFileSync(process.execPath, ['--no-experimental-require-module', '--eval', calls.join(';')], { cwd: root })
})
