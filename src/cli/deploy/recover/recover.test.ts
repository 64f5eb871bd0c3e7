import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { summaryOf } from '../../../node/tls/certificate-summary.ts'
import { leadsTo, validityProblem } from '../../../node/tls/certificates.ts'
import { readPem } from '../../../node/tls/pem.ts'
import { runCommand } from '../../cluster/run.ts'
import { type Host, HostError, type HostFiles } from '../hosts/host.ts'
import { authorityText, createAuthority, issueCertificate } from '../authority.ts'
import { readCluster, writeCluster, writeHostFolder } from '../cluster-directory.ts'
import { type NodeDescription, parseManifest, readManifest } from '../description.ts'
import { tlsFileNames } from '../host-folder.ts'
import { init, type InitFlags } from '../init.ts'
import { readIntent } from '../intent.ts'
import { replacementProblem } from '../revisions.ts'
import { withoutKey } from '../hosts/without-key.ts'
import { isUsable } from './certificate-plan.ts'
import type { InstalledNode } from './installed-node.ts'
import type { ClusterAccess } from './node-login.ts'
import { recover, type RecoverFlags } from './recover.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-recover-'))
after(() => rmSync(root, { recursive: true }))
const read = (...path: string[]): string => readFileSync(join(...path), 'utf8')
const pem = (text = '') => readPem(text).certificates
const release = { name: 'odradek-1', digest: 'one' }
const unexpected = () => Promise.reject(new Error('unexpected call'))

interface Machine {
  readonly node: NodeDescription
  files: HostFiles
  runs: boolean
  hasSsh: boolean
}

/** Three controllers and one further broker. Running nodes load their files at once. */
class Site {
  readonly out = join(mkdtempSync(join(root, 'it-')), 'cluster')
  readonly machines: Machine[]
  password: string
  journal = ''
  afterWrite = (): void => {}

  constructor(flags: Partial<InitFlags> = {}) {
    const { out } = this
    const ports = { port: 1092, controllerPort: 1093, internalPort: 1094, httpPort: 1644 }
    const all = { hosts: ['h1', 'h2', 'h3'], out, ...ports, dataDir: '/data', set: ['log.retention.hours=-1'], ...flags }
    init({ stdout: new PassThrough(), stderr: new PassThrough() }, all, fileURLToPath(import.meta.url))
    const { description, tls } = readCluster(out)
    const broker = { id: 4, host: 'h4', roles: ['broker'] as const, rack: null, directoryId: 'd'.repeat(22), isInitialVoter: false }
    const cluster = { description: { ...description, nodes: [...description.nodes, broker] }, tls }
    writeCluster(out, cluster)
    writeHostFolder(out, cluster, broker)
    this.password = tls === null ? '' : read(out, 'admin/password')
    this.machines = cluster.description.nodes.map((node) => {
      const names = ['server.properties', 'node.json', ...tlsFileNames].filter((it) => existsSync(join(out, node.host, it)))
      return { node, files: Object.fromEntries(names.map((it) => [it, read(out, node.host, it)])), runs: true, hasSsh: true }
    })
  }

  at(name: string): Machine {
    return this.machines.find((it) => it.node.host === name) ?? assert.fail(name)
  }

  /** The running nodes that a holder of this trust store accepts. */
  acceptedBy(trust: string | undefined, file = 'node.pem'): Machine[] {
    const accepts = (text = '') => leadsTo(pem(text), pem(trust)) && pem(text).every((it) => validityProblem(it, Date.now()) === null)
    return this.machines.filter((it) => it.runs && (trust === undefined || accepts(it.files[file])))
  }

  /** The nodes that the first working one of `nodes` reaches. Null without a quorum. */
  private reachedFrom(nodes: readonly InstalledNode[]): Machine[] | null {
    const usable = nodes.filter((it) => it.state.process !== null && (!('node.pem' in it.state.files) || isUsable(it, Date.now())))
    return usable.map((it) => this.acceptedBy(this.at(it.host.name).files['ca.pem'])).find((it) => it.length >= 2) ?? null
  }

  private readonly access: ClusterAccess = {
    readMembers: async (nodes) =>
      this.reachedFrom(nodes) &&
      this.machines.map(({ node: { id, host, roles, rack, directoryId } }) => ({
        id,
        host,
        roles,
        rack,
        directoryId: id > 3 ? null : directoryId,
      })),
    readOfflinePartitions: unexpected,
    readLoadedTls: async (nodes) => {
      const up = this.reachedFrom(nodes)
      if (up === null) return null
      return this.machines.map((it) => {
        const [certificates = [], trusted = []] = ['node.pem', 'ca.pem'].map((name) => pem(it.files[name]).map((one) => summaryOf(one)))
        const state = up.includes(it) ? 'ok' : 'unreachable'
        return { id: it.node.id, state, stores: [{ owners: [], certificates, trusted }], problems: [], lastFailure: null }
      })
    },
    setPassword: async (nodes, password) => {
      assert.ok(this.reachedFrom(nodes))
      this.password = `${password}\n`
    },
    canLogIn: async (_nodes, file) => read(file).includes(`password="${this.password.trim()}"`),
  }

  private async connect(name: string): Promise<Host> {
    const it = this.at(name)
    if (!it.hasSsh) throw new HostError(name, 'unreachable', 'no route.')
    const service = () => ({ process: it.runs ? { id: '1', settings: null, hasCurrentRelease: true } : null, isEnabled: true })
    const versions = { installedVersion: null, runningVersion: null, previousVersion: null }
    const fixed = { ...versions, release, mayBeRecovering: false, hasSystemd: true, hasUnit: true, startCommand: null, unconfirmed: null }
    return {
      name,
      inspect: async (options) => {
        const files = Object.entries(it.files).map(([file, text]) => [file, options?.withKeys === true ? text : withoutKey(text)] as const)
        return { ...service(), ...fixed, journal: this.journal, files: Object.fromEntries(files) }
      },
      writeFiles: async (files) => {
        it.files = { ...it.files, ...files }
        this.afterWrite()
      },
      restart: async () => {
        assert.ok(!it.runs, 'a running node is not restarted')
        it.runs = true
        return service()
      },
      isOpen: () => true,
      dial: () => assert.fail(),
      fetchRelease: async () => ({ ...release, bytes: Buffer.from('release') }),
      close: async () => {},
      service: unexpected,
      stage: unexpected,
      check: unexpected,
      install: unexpected,
      switchTo: unexpected,
      stop: unexpected,
      confirm: unexpected,
      enable: unexpected,
      revert: unexpected,
      inventory: unexpected,
      erase: unexpected,
      logTail: unexpected,
      saveJournal: unexpected,
      disable: unexpected,
    }
  }

  async recover(flags: Partial<RecoverFlags> = {}, yes = true): Promise<string> {
    let output = ''
    const stream = new PassThrough().on('data', (it) => (output += String(it)))
    const terminal = { stdin: new PassThrough(), stdout: stream, stderr: stream, env: {}, onInterrupt: () => {}, exit: () => {} }
    await runCommand(terminal, { output: 'table', timeout: 1000, yes }, (context) =>
      recover(context, { cluster: this.out, from: ['h1'], wait: 0, ...flags }, (name) => this.connect(name), this.access),
    )
    return output
  }

  /** Each run loses its session after one write. */
  async recoverWithInterruptions(check: () => void, flags: Partial<RecoverFlags> = {}): Promise<string> {
    this.afterWrite = () => {
      throw new HostError('host', 'unreachable', 'the session ended.')
    }
    for (let runs = 0; runs < 20; runs += 1) {
      const output = await this.recover(flags)
      check()
      if (!output.includes('the session ended')) return output
    }
    return assert.fail('the runs make no progress')
  }

  assertRecovered(): void {
    const ca = readCluster(this.out).tls?.ca.chain[0].toString()
    assert.equal(this.acceptedBy(ca).length, this.machines.length)
    assert.equal(read(this.out, 'admin/password'), this.password)
    for (const { node, files } of this.machines) {
      assert.equal(files['ca.pem'], ca)
      for (const name of ['ca.pem', 'node.pem', 'server.properties']) assert.equal(read(this.out, node.host, name), files[name])
      const [ours, theirs] = [readManifest(join(this.out, node.host, 'node.json')), parseManifest('node.json', files['node.json'] ?? '')]
      assert.equal(replacementProblem({ manifest: ours, trusted: null }, { manifest: theirs, trusted: null }), null)
    }
  }
}

test('a lost directory is rebuilt, and no interruption cuts off a node or a client', async () => {
  const site = new Site({ racks: ['a', 'b', 'c'], extraName: ['kafka', 'h2=two'], clientAddress: ['h1=one:443'], schemaRegistry: 1081 })
  const { description } = readCluster(site.out)
  const h2 = site.at('h2')
  h2.files = { ...h2.files, 'server.properties': `${h2.files['server.properties']}num.partitions=7\n` }
  let clientTrust = read(site.out, 'admin/ca.pem')
  const check = (): void => {
    for (const trust of [clientTrust, ...site.machines.map((it) => it.files['ca.pem'])]) assert.equal(site.acceptedBy(trust).length, 4)
  }
  rmSync(site.out, { recursive: true })
  assert.match(await site.recover({ dryRun: true }), /Create a CA/)
  assert.match(await site.recover({}, false), /pass --yes/)
  assert.ok(!existsSync(site.out))
  assert.match(await site.recoverWithInterruptions(check), /not finished.*--clients-ready/)
  assert.throws(() => readCluster(site.out), /odradek recover directory/)
  writeFileSync(join(site.out, 'admin/apply.json'), '{}')
  clientTrust = read(site.out, 'admin/ca.pem')
  assert.match(await site.recoverWithInterruptions(check, { clientsReady: true }), /Recovered/)
  site.assertRecovered()
  const nodes = description.nodes.map((it) => (it.host === 'h2' ? { ...it, settings: { 'num.partitions': '7' } } : it))
  assert.deepEqual(readIntent(site.out, null).local.folderEdits, {})
  assert.ok(!existsSync(join(site.out, 'admin/apply.json')))
  assert.deepEqual(readCluster(site.out).description, { ...description, nodes, release, credentials: [], removedNodes: [] })
  assert.equal(read(site.out, 'admin/odradek.tar.gz'), 'release')
})

test('an expired CA is replaced, also on a broker that only the running cluster knows', async () => {
  const site = new Site()
  const ca = createAuthority('old', 1e12)
  writeFileSync(join(site.out, 'admin/ca.key'), authorityText(ca))
  for (const it of site.machines) {
    it.files = { ...it.files, 'ca.pem': ca.chain[0].toString(), 'node.pem': issueCertificate(ca, 'old', it.node, 'node', 1e12) }
    it.runs = it.node.id === 2
  }
  const { password } = site
  assert.match(await site.recoverWithInterruptions(() => {}), /Recovered/)
  site.assertRecovered()
  assert.equal(site.password, password)
})

test('a host without a session blocks the change only while its node runs, and can return later', async () => {
  const site = new Site()
  const h3 = site.at('h3')
  rmSync(site.out, { recursive: true })
  h3.hasSsh = false
  assert.match(await site.recover({ clientsReady: true }), /Node 3 does not trust the new CA\. h3: no route/)
  h3.runs = false
  assert.match(await site.recover({ clientsReady: true }), /Recovered[^]*Node 3 on h3 was left out.*--replace 3/)
  Object.assign(h3, { runs: true, hasSsh: true })
  assert.doesNotMatch(await site.recover({ from: ['h3'] }), /Create a CA/)
  site.assertRecovered()
})

test('an old copy loses a removed broker, and does not bring back its withdrawn CA', async () => {
  const site = new Site()
  const copy = `${site.out}-copy`
  cpSync(site.out, copy, { recursive: true })
  rmSync(join(site.out, 'admin'), { recursive: true })
  await site.recover({ clientsReady: true })
  site.machines.pop()
  cpSync(copy, site.out, { recursive: true })
  assert.match(await site.recover({ clientsReady: true }), /Create a CA[^]*before-recover/)
  site.assertRecovered()
  assert.deepEqual(site.acceptedBy(read(copy, 'admin/ca.pem')), [])
  assert.ok(!existsSync(join(site.out, 'h4')))
})

test('git gets nothing from the copy, and the secrets keep the ids that the hosts know', async () => {
  const site = new Site({ plainUser: ['ops'] })
  const { local } = readIntent(site.out, null)
  site.journal = JSON.stringify({ state: { local } })
  for (const name of ['.gitignore', 'admin/secrets.json']) rmSync(join(site.out, name))
  writeFileSync(join(site.out, '../.gitignore'), '/cluster/\n')
  assert.match(await site.recover(), /before-recover[^]*Recovered/)
  const git = (...words: string[]) =>
    execFileSync('git', words, { cwd: join(site.out, '..'), stdio: 'pipe', env: { PATH: process.env['PATH'] } })
  git('init')
  assert.equal(String(git('status', '--short')), '?? .gitignore\n')
  assert.deepEqual(readIntent(site.out, null).local, local)
})

test("with a company's CA, one run is enough, and another CA is refused", async () => {
  const [caCert, other] = [join(root, 'company.pem'), join(root, 'other.pem')]
  for (const path of [caCert, other]) writeFileSync(path, authorityText(createAuthority('company')))
  const site = new Site({ caCert })
  rmSync(site.out, { recursive: true })
  assert.match(await site.recover(), /Pass it with --ca-cert/)
  assert.match(await site.recover({ caCert: other }), /is not from/)
  assert.match(await site.recover({ caCert }), /Recovered/)
  site.assertRecovered()
  assert.equal(site.acceptedBy(read(caCert), 'public.pem').length, 4)
})

test('a cluster without security needs no change of a host, and no other directory is overwritten', async () => {
  const site = new Site({ insecure: true })
  site.afterWrite = () => assert.fail('a host was changed')
  assert.match(await site.recover({ cluster: new Site({ insecure: true }).out }), /h1 belongs to cluster/)
  assert.match(await site.recover({ cluster: root }), /is not a cluster directory/)
  rmSync(site.out, { recursive: true })
  assert.match(await site.recover(), /Recovered/)
  assert.equal(readCluster(site.out).description.nodes.length, 4)
})

test('the disks that all hosts have stay in dataDirectory, where the operator adds the next', async () => {
  const site = new Site({ dataDir: '/a,/b', brokers: 'per-directory', insecure: true })
  rmSync(site.out, { recursive: true })
  await site.recover()
  assert.equal(readCluster(site.out).description.dataDirectory, '/a,/b')
})
