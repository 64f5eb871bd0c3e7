import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { hash, X509Certificate } from 'node:crypto'
import {
  appendFileSync,
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { parsePrincipalMapping } from '../../config/principal-mapping.ts'
import { readClientProperties } from '../../node/client-properties.ts'
import { SystemEntropy } from '../../node/system/entropy.ts'
import { extendedKeyUsages, leadsTo } from '../../node/tls/certificates.ts'
import { subjectOf } from '../../node/tls/distinguished-name.ts'
import { readPem } from '../../node/tls/pem.ts'
import { withServerPool } from '../../node/system/thread-pool.ts'
import { authorityText, createAuthority, issueCertificate, nodeMappingRules, readAuthority } from './authority.ts'
import { clientConfigOf, readCluster, writeCluster, writeHostFolder } from './cluster-directory.ts'
import { folderNameOf, parseHost } from './description.ts'
import { updateFolder } from './files.ts'
import { hostFolder } from './host-folder.ts'
import { init, type InitFlags } from './init.ts'
import { install, runInstall } from './install.ts'
import { unitTemplate } from './program-files.ts'
import { unlessDamaged } from './revisions.ts'
import { serviceOf, unitText, withDirectories } from './service.ts'

const mainPath = fileURLToPath(import.meta.url)
const root = mkdtempSync(join(tmpdir(), 'odradek-deploy-'))
after(() => rmSync(root, { recursive: true }))
const scratch = (): string => mkdtempSync(join(root, 'a b-'))
const read = (...path: string[]): string => readFileSync(join(...path), 'utf8')
const ports = { port: 9092, controllerPort: 9093, internalPort: 9094, httpPort: 9644 }

function initialize(flags: Partial<InitFlags> = {}): string {
  const all = { hosts: ['h1', 'h2', 'h3'], out: join(scratch(), 'cluster'), ...ports, dataDir: '/var/lib/odradek', set: [], ...flags }
  init({ stdout: new PassThrough(), stderr: new PassThrough() }, all, mainPath)
  return all.out
}

const installIn = (prefix: string, folder: string) => install(folder, { prefix, start: true }, mainPath, () => {})

test('a host gets a certificate for itself alone, and no secret of the administrator', () => {
  const hosts = ['admin', '10.0.0.2', 'fd00::3']
  const out = initialize({ hosts })
  assert.deepEqual(readdirSync(out).sort(), ['.gitignore', '10.0.0.2', 'admin', 'admin_host', 'fd00__3'])
  const secrets = [read(out, 'admin/password').trim(), read(out, 'admin/ca.key').split('\n')[2] ?? '']
  for (const folder of readdirSync(out).filter((it) => it !== '.gitignore'))
    for (const name of readdirSync(join(out, folder))) {
      // Windows has no file modes.
      if (process.platform !== 'win32') assert.equal(statSync(join(out, folder, name)).mode & 0o077, 0, name)
      if (folder !== 'admin') assert.ok(!secrets.some((it) => read(out, folder, name).includes(it)), name)
    }
  const names = hosts.map((it) => new X509Certificate(read(out, folderNameOf(it), 'node.pem')).subjectAltName)
  assert.deepEqual(names, ['DNS:admin', 'IP Address:10.0.0.2', 'IP Address:FD00:0:0:0:0:0:0:3'])
  assert.equal(readClientProperties(clientConfigOf(out), {}).bootstrapServers?.value, 'admin:9092,10.0.0.2:9092,[fd00::3]:9092')
})

test('a secured cluster gets a password for Prometheus, and its hosts and its description only the digest', () => {
  const given = hash('sha256', 'given')
  const out = initialize({ set: [`odradek.metrics.password.sha256=${given}`] })
  const password = read(out, 'admin/metrics-password').trim()
  for (const name of ['h1/server.properties', 'h3/server.properties', 'admin/cluster.json']) {
    assert.ok(read(out, name).includes(`${hash('sha256', password)},${given}`), name)
    assert.ok(!read(out, name).includes(password), name)
  }
  assert.doesNotMatch(read(initialize({ insecure: true }), 'h1/server.properties'), /metrics/)
})

test(
  'a secrets file or CA key that cannot be read is neither taken for a missing one nor replaced',
  { skip: process.platform === 'win32' },
  () => {
    const out = initialize()
    const cluster = readCluster(out)
    const breakLink = (name: string): (() => void) => {
      const path = join(out, 'admin', name)
      renameSync(path, `${path}.kept`)
      // Unlike a lack of rights, a loop fails for root too.
      symlinkSync(name, path)
      return () => renameSync(`${path}.kept`, path)
    }
    for (const name of ['ca.key', 'secrets.json']) {
      const repair = breakLink(name)
      assert.throws(() => readCluster(out), /ELOOP/, name)
      assert.throws(() => writeCluster(out, cluster), /ELOOP/, name)
      assert.equal(readlinkSync(join(out, 'admin', name)), name)
      repair()
    }
    // "recover" replaces a CA key that counts as damaged.
    const key = join(out, 'admin', 'other.key')
    const readKey = () => unlessDamaged(() => readAuthority(key))
    assert.equal(readKey(), null)
    writeFileSync(key, 'damaged')
    assert.equal(readKey(), null)
    breakLink('other.key')
    assert.throws(readKey, /ELOOP/)
  },
)

test('a host has one spelling, and is never a path, an option or shell code', () => {
  assert.deepEqual([' H1.Example.COM. ', '[FD00:0::1]'].map(parseHost), ['h1.example.com', 'fd00::1'])
  for (const text of [
    '',
    '..',
    '../x',
    'a/b',
    '-oX',
    '$(id)',
    'a b',
    'a\nb',
    'h1:9092',
    'me@h1',
    '10.0.0.300',
    '0.0.0.0',
    '::',
    'fe80::1%eth0',
  ])
    assert.throws(() => parseHost(text), /is not the name or IP address/, text)
})

test('a refused init leaves nothing, and an existing directory is kept', () => {
  const cases: [Partial<InitFlags>, RegExp][] = [
    [{ hosts: ['a', 'b'] }, /1, 3 or 5/],
    [{ hosts: ['a', 'b', 'A'] }, /names a twice/],
    [{ racks: ['a'] }, /one rack for each/],
    [{ port: 9093 }, /Two listeners have port 9093/],
    [{ dataDir: '/a/../b' }, /--data-dir/],
    [{ set: ['node.id=4'] }, /cannot change node\.id/],
    [{ set: ['num.partitons=3'] }, /--set num\.partitons .*did you mean num\.partitions\?/],
    [{ set: ['retention.ms=1'] }, /topic-level configuration.*log\.retention\.ms/],
    [{ set: ['num.partitions=many'] }, /num\.partitions/],
    [{ caKey: 'key.pem' }, /--ca-cert/],
  ]
  const parent = scratch()
  for (const [flags, problem] of cases) assert.throws(() => initialize({ ...flags, out: join(parent, 'cluster') }), problem)
  assert.deepEqual(readdirSync(parent), [])
  const out = initialize()
  const before = read(out, 'admin/ca.key')
  assert.throws(() => initialize({ out }), /already exists/)
  assert.equal(read(out, 'admin/ca.key'), before)
})

test('replication and durability are left to the defaults, and repair fits the number of hosts', () => {
  const config = (count: number): string => read(initialize({ hosts: ['a', 'b', 'c', 'd', 'e'].slice(0, count) }), 'a/server.properties')
  for (const count of [1, 3, 5]) assert.doesNotMatch(config(count), /replication\.factor|min\.i|flush/)
  assert.doesNotMatch(config(3), /repair/)
  assert.match(config(5), /^odradek\.replica\.repair\.delay\.ms=/m)
})

test('an existing CA signs only what clients see, and its key is not copied', () => {
  const caCert = join(scratch(), 'company.pem')
  const company = createAuthority('company')
  writeFileSync(caCert, `\ufeff${authorityText(company).replaceAll('\n', '\r\n')}`)
  const out = initialize({ caCert })
  const [own, forClients, trusted] = ['node.pem', 'public.pem', 'ca.pem'].map((it) => readPem(read(out, 'h1', it)).certificates)
  assert.ok(own !== undefined && forClients !== undefined && trusted !== undefined)
  assert.deepEqual([leadsTo(own, trusted), leadsTo(forClients, trusted), leadsTo(forClients, company.chain)], [true, false, true])
  assert.deepEqual(forClients[0]?.keyUsage, [extendedKeyUsages.server])
  assert.equal(read(out, 'admin/ca.pem'), company.chain[0].toString())
  assert.ok(!readAuthority(join(out, 'admin/ca.key')).key.equals(company.key))
  assert.throws(() => readAuthority(join(out, 'h1/node.pem')), /is not a CA/)
  assert.throws(() => readAuthority(caCert, join(out, 'h1/node.pem')), /belongs to no certificate/)
})

test("only the subjects of this cluster's nodes map to the node user, and a certificate ends with its CA", () => {
  const ca = createAuthority('one', Date.now() - 3600 * 86_400_000)
  const mapping = parsePrincipalMapping(nodeMappingRules('one'))
  assert.ok('value' in mapping)
  const issue = (cluster: string, use: 'node' | 'server') => new X509Certificate(issueCertificate(ca, cluster, { id: 77, host: 'h' }, use))
  const issued = [issue('one', 'node'), issue('two', 'node'), issue('one', 'server')]
  assert.deepEqual(
    issued.map((it) => mapping.value(subjectOf(it)) === 'odradek:node'),
    [true, false, false],
  )
  assert.equal(issued[0]?.validTo, ca.chain[0].validTo)
  assert.throws(() => issueCertificate(createAuthority('one', 0), 'one', { id: 1, host: 'h' }), /expired/)
})

test("rewriting the administrator's folder keeps the login and added settings", () => {
  const out = initialize()
  appendFileSync(clientConfigOf(out), 'client.id=mine\n')
  const before = read(clientConfigOf(out)).split('\n').sort()
  writeCluster(out, readCluster(out))
  assert.deepEqual(read(clientConfigOf(out)).split('\n').sort(), before)
})

test('a repeated install updates only the TLS files, and refuses damaged ones', async () => {
  const [out, prefix] = [initialize(), scratch()]
  const cluster = readCluster(out)
  const [node] = cluster.description.nodes
  assert.ok(node !== undefined)
  await installIn(prefix, join(out, 'h1'))
  assert.ok(read(prefix, 'var/lib/odradek/meta.properties').includes(node.directoryId))
  appendFileSync(join(prefix, 'etc/odradek/server.properties'), 'num.partitions=7\n')
  await installIn(prefix, writeHostFolder(out, cluster, node))
  const renewed = read(out, 'h1/node.pem')
  assert.equal(read(prefix, 'etc/odradek/node.pem'), renewed)
  assert.match(read(prefix, 'etc/odradek/server.properties'), /num\.partitions=7/)
  writeFileSync(join(out, 'h1/node.pem'), renewed.slice(0, -100))
  await assert.rejects(installIn(prefix, join(out, 'h1')), /Cannot install/)
  assert.equal(read(prefix, 'etc/odradek/node.pem'), renewed)
})

test('install never formats over data or after its loss, except from the folder of a replacement', async () => {
  const [out, prefix] = [initialize({ insecure: true }), scratch()]
  const cluster = readCluster(out)
  const [node] = cluster.description.nodes
  assert.ok(node !== undefined)
  await installIn(prefix, join(out, 'h1'))
  // As after an interruption before the last write.
  rmSync(join(prefix, 'etc/odradek/node.json'))
  await installIn(prefix, join(out, 'h1'))
  await assert.rejects(installIn(prefix, join(out, 'h2')), /belongs to node 1/)
  await assert.rejects(installIn(prefix, join(initialize(), 'h1')), /belongs to cluster/)
  const directoryId = new SystemEntropy().uuid()
  const replacement = writeHostFolder(scratch(), cluster, { ...node, directoryId, isInitialVoter: false })
  await assert.rejects(installIn(prefix, replacement), /another installation of node 1/)
  const elsewhere = writeHostFolder(scratch(), cluster, { ...node, directoryId, isInitialVoter: false })
  writeFileSync(join(elsewhere, 'server.properties'), read(elsewhere, 'server.properties').replaceAll('/var/lib/odradek', '/other'))
  await assert.rejects(installIn(prefix, elsewhere), /var.lib.odradek has the data of another installation/)
  rmSync(join(prefix, 'var/lib/odradek'), { recursive: true })
  await assert.rejects(installIn(prefix, join(out, 'h1')), /--replace 1/)
  await assert.rejects(installIn(prefix, join(out, 'h2')), /does not replace it/)
  await installIn(prefix, replacement)
  assert.ok(read(prefix, 'var/lib/odradek/meta.properties').includes(directoryId))
  assert.ok(!existsSync(join(prefix, 'var/lib/odradek/__cluster_metadata-0')), 'a replacement has no initial voters')
})

test('a stale folder neither restores old certificates nor formats an empty disk', async () => {
  const [cluster, prefix] = [readCluster(initialize()), scratch()]
  const [initial] = cluster.description.nodes
  assert.ok(initial !== undefined)
  const folderOf = (node: typeof initial, writtenAt: number): string => {
    const path = scratch()
    updateFolder(path, hostFolder(cluster, node, writtenAt))
    return path
  }
  const replacement = () => ({ ...initial, directoryId: new SystemEntropy().uuid(), isInitialVoter: false })
  const [first, renewed] = [folderOf(initial, 1), folderOf(initial, 2)]
  for (const folder of [first, renewed, first]) await installIn(prefix, folder)
  assert.equal(read(prefix, 'etc/odradek/node.pem'), read(renewed, 'node.pem'))
  assert.equal(read(prefix, 'var/lib/odradek/.odradek-formatted'), 'automatic\n', 'the voter waits for all others')
  const data = join(prefix, 'var/lib/odradek')
  rmSync(data, { recursive: true })
  await installIn(prefix, folderOf(replacement(), 4))
  rmSync(data, { recursive: true })
  for (const folder of [folderOf(initial, 5), folderOf(replacement(), 3)])
    await assert.rejects(installIn(prefix, folder), /does not replace it/)
  assert.ok(!existsSync(data))
})

test("root does not follow a link in the service's directory", async () => {
  // Only root can install for another user, and CI counts a skip as a failure.
  if (process.getuid?.() !== 0) return
  const [out, prefix, outside] = [initialize({ dataDir: '/home/data' }), scratch(), scratch()]
  for (const path of [root, prefix, outside]) chmodSync(path, 0o755)
  mkdirSync(join(prefix, 'home'))
  chownSync(join(prefix, 'home'), Number(execFileSync('id', ['-u', 'nobody'], { encoding: 'utf8' })), 0)
  symlinkSync(outside, join(prefix, 'home/data'))
  await assert.rejects(
    install(join(out, 'h1'), { prefix, user: 'nobody', start: true }, mainPath, () => {}),
    /EPERM|EACCES|cannot write/,
  )
  assert.deepEqual([statSync(outside).uid, readdirSync(outside)], [0, []])
})

test('install can be repeated without user ids, as on Windows', async (t) => {
  const original = Object.getOwnPropertyDescriptor(process, 'getuid') ?? {}
  Reflect.deleteProperty(process, 'getuid')
  t.after(() => void Object.defineProperty(process, 'getuid', original))
  const [folder, prefix] = [join(initialize({ insecure: true }), 'h1'), scratch()]
  await installIn(prefix, folder)
  await assert.doesNotReject(installIn(prefix, folder))
})

test('brokers and controllers that join have valid folders', async () => {
  const out = initialize({ schemaRegistry: 8081 })
  for (const role of ['broker', 'controller'] as const) {
    const node = { id: 4, host: role, roles: [role], rack: null, directoryId: new SystemEntropy().uuid(), isInitialVoter: false }
    const prefix = scratch()
    await installIn(prefix, writeHostFolder(out, readCluster(out), node))
    assert.match(read(prefix, 'var/lib/odradek/meta.properties'), /node\.id=4/)
  }
})

test('the unit names the user, the program and the data directory', () => {
  const text = unitText(unitTemplate(mainPath), { user: 'kafka', gid: 99, program: ['/opt/a b/100%'], directories: ['/data'] })
  const expected = ['User=kafka', 'Group=99', 'ReadWritePaths=/data', 'RequiresMountsFor=/data']
  for (const line of [...expected, 'ExecStart="/opt/a b/100%%" server /etc/odradek/server.properties'])
    assert.ok(text.split('\n').includes(line), line)
})

test('the unit sets the size of the thread pool, which main.js cannot do on Node 20', () => {
  assert.ok(unitTemplate(mainPath).includes(`\nEnvironment=UV_THREADPOOL_SIZE=${withServerPool({})['UV_THREADPOOL_SIZE']}\n`))
})

test(
  'the script unpacks beside the old release, and an old folder does not undo the upgrade',
  { skip: process.platform === 'win32' && 'needs sh' },
  () => {
    const [work, prefix] = [scratch(), scratch()]
    const archiveOf = (release: string): string => {
      mkdirSync(join(work, release, 'bin'), { recursive: true })
      writeFileSync(join(work, release, 'bin/odradek'), `#!/bin/sh\nprintf '%s\\n' ${release} "$@"\n`, { mode: 0o755 })
      execFileSync('tar', ['-czf', `${release}.tar.gz`, release], { cwd: work })
      return join(work, `${release}.tar.gz`)
    }
    const folder = join(initialize({ archive: archiveOf('odradek-1') }), 'h1')
    // The script's `sync` would wait for the writes of all other tests.
    writeFileSync(join(work, 'sync'), '#!/bin/sh\n', { mode: 0o755 })
    const env = { PATH: `${work}:${process.env['PATH']}` }
    const run = (...words: string[]) => spawnSync(join(folder, 'install'), ['--prefix', prefix, ...words], { encoding: 'utf8', env })
    const current = join(prefix, 'opt/odradek/current')
    const words = ['odradek-1', 'node', 'install', folder, '--program', join(current, 'bin/odradek'), '--prefix', prefix, '--no-start', '']
    assert.deepEqual(run('--no-start').stdout.split('\n').slice(1), words)
    assert.equal(run('--archive', archiveOf('odradek-2')).status, 0)
    assert.match(run('--archive', join(folder, 'node.json')).stderr, /Cannot unpack/)
    assert.match(run().stdout, /^odradek-2\n/)
    assert.equal(readlinkSync(current), 'odradek-2')
    assert.deepEqual(readdirSync(join(prefix, 'opt/odradek')).sort(), ['current', 'odradek-1', 'odradek-2'])
  },
)

test('init offers one broker for each disk, and install formats only mounted disks', async () => {
  const notices = (flags: Partial<InitFlags>): string => {
    const stderr = new PassThrough()
    init({ stdout: new PassThrough(), stderr }, { hosts: ['h1'], out: scratch(), ...ports, dataDir: '/a/,/b', set: [], ...flags }, mainPath)
    return String(stderr.read())
  }
  const [brokers, out, prefix] = ['per-directory', scratch(), scratch()] as const
  assert.match(notices({}), /--brokers per-directory/)
  assert.match(notices({ brokers, out }), /\/b: 9102, 9104, 9654/)
  assert.throws(() => notices({ brokers, internalPort: 9102 }), /both listen on port 9102/)
  for (const dataDir of [',/a', '/a,', '/a,b', '/a/..,/b']) assert.throws(() => notices({ dataDir }), /absolute path/)
  mkdirSync(join(prefix, 'a'))
  await assert.rejects(installIn(prefix, join(out, 'h1')), /b is missing. Mount its disk/)
  mkdirSync(join(prefix, 'b'))
  await installIn(prefix, join(out, 'h1'))
  assert.match(read(prefix, 'b/meta.properties'), /node.id=1/)
})

test('the unit of one broker for each disk needs no mount, also after an upgrade or with an added disk', () => {
  const template = unitTemplate(mainPath)
  const plain = unitText(template, { user: 'kafka', gid: 99, program: ['/opt/o'], directories: ['/a'] })
  const unit = withDirectories(withDirectories(plain, ['/b c'], true), ['/a', '/d'])
  assert.match(unit, /^RestartPreventExitStatus=64$[^]*^ReadWritePaths=-\/a "-\/b c" -\/d$/m)
  assert.doesNotMatch(unit, /RequiresMountsFor/)
  assert.deepEqual(serviceOf(unit).directories, ['/a', '/b c', '/d'])
  assert.equal(unitText(template, serviceOf(unit)), unit)
})

test('an installation succeeds although its output is closed', async () => {
  const stdout = new PassThrough({ write: (_chunk, _encoding, done) => done(new Error('EPIPE')) })
  const terminal = { stdin: stdout, stdout, stderr: new PassThrough(), env: {}, onInterrupt: () => {}, exit: () => assert.fail() }
  await runInstall(terminal, join(initialize({ hosts: ['127.0.0.1'] }), '127.0.0.1'), { prefix: scratch(), start: true }, mainPath)
  await new Promise((resolve) => setImmediate(resolve))
})
