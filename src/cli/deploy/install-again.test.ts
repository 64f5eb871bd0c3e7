import assert from 'node:assert/strict'
import { appendFileSync, cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { createAuthority } from './authority.ts'
import { readCluster, writeHostFolder } from './cluster-directory.ts'
import { init } from './init.ts'
import { install, type InstallFlags } from './install.ts'
import { nextRevision, replacementProblem, type Revision } from './revisions.ts'
import { wrongHostWarning } from './wrong-host.ts'

const mainPath = fileURLToPath(import.meta.url)
const root = mkdtempSync(join(tmpdir(), 'odradek-install-'))
after(() => rmSync(root, { recursive: true }))
const scratch = (): string => mkdtempSync(join(root, 'it-'))
const read = (...path: string[]): string => readFileSync(join(...path), 'utf8')
const host = '127.0.0.1'

function setUp(hosts = [host]) {
  const [out, prefix] = [join(scratch(), 'cluster'), scratch()]
  const ports = { port: 9092, controllerPort: 9093, internalPort: 9094, httpPort: 9644 }
  init({ stdout: new PassThrough(), stderr: new PassThrough() }, { hosts, out, ...ports, dataDir: '/data', set: [] }, mainPath)
  const run = async (folder = join(out, host), flags: Partial<InstallFlags> = {}): Promise<string> => {
    const lines: string[] = []
    await install(folder, { prefix, start: true, ...flags }, mainPath, (it) => void lines.push(it), wrongHostWarning)
    return lines.join('\n')
  }
  return { out, prefix, etc: join(prefix, 'etc/odradek'), run }
}

function renew(directory: string): string {
  const cluster = readCluster(directory)
  return cluster.description.nodes.map((it) => writeHostFolder(directory, cluster, it)).join()
}

test('a renewal in an old copy cannot overwrite newer keys, and the current folder still works', async () => {
  const { out, etc, run } = setUp()
  const copy = scratch()
  cpSync(out, copy, { recursive: true })
  await run(renew(out))
  assert.match(await run(join(copy, host)), /installed from a newer folder/)
  await assert.rejects(run(renew(copy)), /another copy of the cluster directory.*odradek recover directory/)
  assert.equal(read(etc, 'node.pem'), read(out, host, 'node.pem'))
  assert.match(await run(renew(out)), /Updated node\.pem/)
  await run(join(copy, host), { force: true })
  assert.equal(read(etc, 'node.pem'), read(copy, host, 'node.pem'))
})

test('a host takes new keys from any checkout, and keeps its settings', async () => {
  const { out, etc, run } = setUp()
  await run()
  const [copy, config] = [scratch(), read(etc, 'server.properties')]
  cpSync(out, copy, { recursive: true })
  for (const directory of [copy, out, copy]) {
    rmSync(join(directory, host), { recursive: true })
    const cluster = readCluster(directory)
    assert.match(
      await run(cluster.description.nodes.map((it) => writeHostFolder(directory, cluster, it, null)).join()),
      /Updated node\.pem/,
    )
  }
  assert.deepEqual([read(etc, 'server.properties'), read(etc, 'applied.properties')], [config, config])
})

test('install refuses a reference to a secret', async () => {
  const { out, run } = setUp()
  appendFileSync(join(out, host, 'server.properties'), 'ssl.key.password=${secrets.json:0a}\n')
  await assert.rejects(run(), /lacks the secret ssl.key.password/)
})

test('revisions do not depend on the clock, and survive an install by release 0.5.0', () => {
  const kindOf = (ours: Revision, theirs: Revision, [mine = null, other = null]: (string | null)[] = []) =>
    replacementProblem({ manifest: ours, trusted: mine }, { manifest: theirs, trusted: other })?.kind
  const directory = setUp().out
  const [first, second] = [nextRevision(directory, [], 9_000_000), nextRevision(directory, [], 5)]
  assert.deepEqual([kindOf(second, first), kindOf(first, second)], [undefined, 'older'])
  assert.equal(kindOf({ writtenAt: 30, earlier: [10, 20] }, { writtenAt: 20 }), undefined)
  assert.equal(kindOf({ writtenAt: 30, earlier: [10] }, { writtenAt: 20 }), 'diverged')
  const [a = '', b = ''] = ['a', 'b'].map((it) => createAuthority(it).chain[0].toString())
  assert.equal(kindOf({ writtenAt: 30 }, { writtenAt: 20 }, [a + b, a]), undefined)
  assert.equal(kindOf({ writtenAt: 30 }, { writtenAt: 20 }, [b, a + b]), undefined)
  assert.equal(kindOf({ writtenAt: 30 }, { writtenAt: 20 }, [a, a + b]), 'diverged')
  for (const earlier of [[], [20]]) assert.equal(kindOf({ writtenAt: 30, earlier }, { writtenAt: 20 }, [a + b, b]), 'diverged')
  assert.equal(kindOf({ writtenAt: 30 }, { writtenAt: 20 }, [a, b]), 'diverged')
})

for (const hasBase of [true, false])
  test(`install shows differing settings, and changes them on request (${hasBase ? 'current' : '0.5.0'} host)`, async () => {
    const { out, etc, run } = setUp()
    await run()
    if (!hasBase) rmSync(join(etc, 'applied.properties'))
    appendFileSync(join(out, host, 'server.properties'), 'auto.create.topics.enable=false\n')
    appendFileSync(join(etc, 'server.properties'), 'ssl.key.password=very-secret\n')
    const report = await run()
    assert.match(report, /auto\.create\.topics\.enable: not set on this host, false in the folder\n.*--update-settings/)
    assert.match(report, /ssl\.key\.password: \(hidden\)/)
    assert.doesNotMatch(read(etc, 'server.properties'), /auto\.create/)
    await run(undefined, { updateSettings: true })
    assert.match(read(etc, 'server.properties'), /very-secret\nauto\.create\.topics\.enable=false/)
    appendFileSync(join(out, host, 'server.properties'), 'log.dirs=/elsewhere\n')
    await assert.rejects(run(undefined, { updateSettings: true }), /elsewhere, which is not formatted/)
  })

test("install warns about another host's folder, and its remedy works", async () => {
  // The addresses are only compared with those of this machine.
  const { out, prefix, etc, run } = setUp([host, '203.0.113.2', '203.0.113.3'])
  assert.match(await run(join(out, '203.0.113.2')), /for 203\.0\.113\.2, which is not an address of this machine/)
  const paths = [etc, join(prefix, 'data')]
  await assert.rejects(run(), (error: Error) => error.message.includes(`move the contents of ${paths.join(' and ')} away`))
  for (const path of paths) rmSync(path, { recursive: true })
  assert.match(await run(), /^Installed node 1/)
})

test('install refuses an advertised name that the certificate lacks', async () => {
  const { out, run } = setUp()
  appendFileSync(join(out, host, 'server.properties'), `advertised.listeners=CLIENT://127.0.0.9:9092,INTERNAL://${host}:9094\n`)
  await assert.rejects(run(), /lacks that name/)
})

test('--check refuses as an installation would, and writes nothing', async () => {
  const { prefix, run } = setUp()
  await run(undefined, { check: true })
  assert.deepEqual(readdirSync(prefix), [])
  await run()
  await assert.rejects(run(join(setUp().out, host), { check: true }), /belongs to cluster/)
})
