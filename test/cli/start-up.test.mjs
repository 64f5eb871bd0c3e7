// Checks which code a node loads at start-up. V8's coverage report lists every script of every thread.
import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { startCluster } from '../rig/cluster.mjs'
import { root } from '../rig/peers.mjs'
import { temporaryDirectory, until } from '../rig/processes.mjs'

/** Each further package slows every start. Load it on first use with `lazyPackage` or `import()`. */
const packagesAtStart = /^(commander|properties-file|@node-rs\/crc32.*|fs-native-extensions|require-addon|which-runtime|bare-.*)$/
const lazyBuiltIns = ['node:http2']
const lazySources = [
  'dist/admin/http/console.js',
  'dist/node/metrics/scraper.js',
  'dist/node/tls/tls-acceptor.js',
  'dist/network/server/oauth/jwt-validator.js',
  'dist/metadata/zookeeper/quorum/for-node.js',
  'dist/cli/cluster/run.js',
  'dist/cli/dev/dev-command.js',
]

/** The source files in a script. The bundler starts each with a comment that names it. @param {string} url */
function sourcesOf(url) {
  if (!url.startsWith('file:') || url.includes('/node_modules/')) return []
  const bundled = readFileSync(fileURLToPath(url), 'utf8').matchAll(/^\/\/ (dist\/\S+)$/gm)
  return [url.slice(url.lastIndexOf('dist/')), ...Array.from(bundled, ([, name]) => name)]
}

const skip = process.platform === 'win32' && 'needs SIGTERM: a killed process writes no coverage report'

test('a plaintext node starts without the console, TLS, OAuth, ZooKeeper, regex and HTTP framework code', { skip }, async () => {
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
  const urls = readdirSync(coverage).flatMap((name) => JSON.parse(readFileSync(join(coverage, name), 'utf8')).result.map(({ url }) => url))
  const sources = urls.flatMap(sourcesOf)
  for (const name of ['dist/broker/broker-node.js', 'dist/controller/controller-node.js', 'dist/admin/http/listener.js'])
    assert.ok(sources.includes(name), `the report covers ${name}`)

  const packages = new Set(urls.flatMap((url) => /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(url)?.[1] ?? []))
  const unexpected = [
    ...[...packages].filter((name) => !packagesAtStart.test(name)),
    ...lazyBuiltIns.filter((name) => urls.includes(name)),
    ...lazySources.filter((name) => sources.includes(name)),
  ]
  assert.deepEqual(unexpected, [])
  for (const name of lazySources) assert.ok(existsSync(join(root, name)), `${name} was renamed; update this test`)
})
