// @tier integration
// @needs own-process
import assert from 'node:assert/strict'
import fs, { existsSync, mkdtempSync, readdirSync, readlinkSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { cleanShutdownName } from '../../log/checkpoints.ts'
import { pretendPlatform } from '../../node/system/platform-fixture.test.ts'
import { chunkBytes, ChunkedBytes } from './chunked-bytes.ts'
import { ClusterHost } from './cluster-host.ts'
import { startFixture } from './fixture.test.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-host-'))
after(() => rmSync(root, { recursive: true, force: true }))

/** Empty outside Linux. */
function openFilesIn(directory: string): readonly string[] {
  const descriptors = existsSync('/proc/self/fd') ? readdirSync('/proc/self/fd').map((it) => `/proc/self/fd/${it}`) : []
  return descriptors.flatMap((it) => (existsSync(it) ? [readlinkSync(it)] : [])).filter((it) => it.startsWith(directory))
}

test('dataDir keeps the data across a kill and across clusters, and only one matching cluster can use it', async (t) => {
  const dataDir = join(root, 'data')
  const first = await startFixture(t, { brokers: 2, dataDir })
  await first.createTopic()
  await first.produce('a')
  await first.host.kill(1)
  assert.deepEqual(openFilesIn(join(dataDir, 'broker-1')), [])
  await first.host.restart(1)
  await first.produce('b')
  await assert.rejects(ClusterHost.start({ brokers: 2, dataDir }), /is in use by another cluster/)
  await first.host.pause(2)
  await first.host.close()
  assert.deepEqual(openFilesIn(dataDir), [])
  for (const name of ['broker-1', 'broker-2']) assert.ok(existsSync(join(dataDir, name, cleanShutdownName)), name)
  if (process.platform !== 'win32') assert.equal(statSync(join(dataDir, 'broker-1')).mode & 0o007, 0, 'other accounts cannot read the logs')

  await assert.rejects(ClusterHost.start({ brokers: 1, dataDir }), /other nodes \(broker-1, broker-2, controller\)/)
  await assert.rejects(ClusterHost.start({ brokers: 2, combined: true, dataDir }), /other nodes/)
  const second = await startFixture(t, { brokers: 2, dataDir })
  assert.equal(second.host.clusterId, first.host.clusterId)
  assert.deepEqual(await second.values(), ['a', 'b'])
})

test('without a boot id, a dataDir keeps its leaders when all brokers are killed', async (t) => {
  const read = fs.readFileSync
  t.mock.method(fs, 'readFileSync', (...args: Parameters<typeof read>) => (String(args[0]).endsWith('boot_id') ? '' : read(...args)))
  pretendPlatform(t, process.platform)
  const cluster = await startFixture(t, { brokers: 2, dataDir: join(root, 'no-boot-id') })
  await cluster.createTopic()
  await cluster.produce('a')
  for (const id of [1, 2]) await cluster.host.kill(id)
  await Promise.all([1, 2].map((id) => cluster.host.restart(id)))
  await cluster.produce('b')
  assert.deepEqual(await cluster.values(), ['a', 'b'])
})

test('a dataDir that is a file is refused', async () => {
  const dataDir = join(root, 'file')
  writeFileSync(dataDir, '')
  await assert.rejects(ClusterHost.start({ brokers: 1, dataDir }), { name: 'UsageError', message: /It must be a directory/ })
})

test('a file in memory behaves like one flat buffer', () => {
  const prng = new Prng(1)
  const file = new ChunkedBytes()
  const model = Buffer.alloc(5 * chunkBytes)
  let size = 0
  const position = (): number => Math.max(0, prng.below(4) * chunkBytes + prng.pick([-1, 0, 1, prng.below(5_000)]))
  for (let step = 1; step <= 300; step++) {
    const start = position()
    if (prng.chance(0.3)) {
      file.truncate(start)
      model.fill(0, start)
      size = start
    } else {
      const content = Buffer.alloc(prng.pick([1, 100, chunkBytes + 1]), (step % 255) + 1)
      file.write(start, content)
      size = Math.max(size, start + content.copy(model, start))
    }
    const from = position()
    const into = Buffer.alloc(2 * chunkBytes, 0xee)
    assert.equal(file.size, size)
    assert.ok(into.subarray(0, file.read(from, into)).equals(model.subarray(from, Math.min(size, from + into.length))), `step ${step}`)
  }
})
