import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { test, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { plaintext } from '../../config/plaintext.ts'
import { readDescriptionIn } from '../deploy/cluster-directory.ts'
import { init } from '../deploy/init.ts'
import { Context } from './context.ts'
import { findEntry } from './membership.ts'

/** A cluster directory that holds the client configuration. By default, the brokers report its cluster id. */
function setUp(t: TestContext, reportedId?: string) {
  const root = mkdtempSync(join(tmpdir(), 'odradek-membership-'))
  t.after(() => rmSync(root, { recursive: true }))
  const cluster = join(root, 'cluster')
  const [stdin, stdout, stderr] = [new PassThrough(), new PassThrough(), new PassThrough()]
  const terminal = { stdin, stdout, stderr, env: {}, onInterrupt: () => {}, exit: () => {} }
  const ports = { port: 9092, controllerPort: 9093, internalPort: 9094, httpPort: 9644 }
  init(terminal, { hosts: ['h1'], out: cluster, dataDir: '/data', set: [], insecure: true, ...ports }, fileURLToPath(import.meta.url))
  const flags = { output: 'table', timeout: 1_000, commandConfig: join(cluster, 'admin', 'client.properties') } as const
  const context = new Context(terminal, flags, { bootstrap: [], security: plaintext }, new AbortController().signal)
  const clusterId = reportedId ?? readDescriptionIn(cluster).clusterId
  t.mock.method(context.client, 'toAny', () => Promise.resolve({ errorCode: 0, errorMessage: null, clusterId, brokers: [] }))
  return { context, cluster, notes: () => String(stderr.read(stderr.readableLength)) }
}

test('a damaged directory stops a change of members only if the user has named it', async (t) => {
  const { context, cluster, notes } = setUp(t)
  assert.equal((await findEntry(context, 1, {}))?.cluster, cluster)
  writeFileSync(join(cluster, 'admin', 'cluster.json'), '{')
  assert.equal(await findEntry(context, 1, {}), null)
  assert.match(notes(), /Ignoring .*cluster\.json/)
  await assert.rejects(findEntry(context, 1, { cluster }), /cluster\.json/)
})

test("another cluster's directory is skipped, or refused if the user has named it", async (t) => {
  const { context, cluster } = setUp(t, 'other')
  assert.equal(await findEntry(context, 1, {}), null)
  await assert.rejects(findEntry(context, 1, { cluster }), /the brokers belong to cluster other/)
})

test('--bootstrap-controller leaves the directory alone, with a note', async (t) => {
  const { context, cluster, notes } = setUp(t)
  assert.equal(await findEntry(context, 1, { cluster, bootstrapController: 'h1:9093' }), null)
  assert.match(notes(), /does not update/)
})
