// The host side of "odradek deploy", in a scratch directory. Scripts stand in for ssh, sudo, systemctl and the releases.
import assert from 'node:assert/strict'
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { PassThrough } from 'node:stream'
import { test } from 'node:test'
import { createServer as createTlsServer } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { archiveOf } from '../../../dist/cli/deploy/hosts/packed-release.js'
import { sshConnector, sshRelay } from '../../../dist/cli/deploy/hosts/ssh-host.js'
import { createAuthority, issueCertificate } from '../../../dist/cli/deploy/authority.js'
import { installScript } from '../../../dist/cli/deploy/install-script.js'
import { relayedNetwork } from '../../../dist/cli/deploy/hosts/relayed-network.js'
import { unitText } from '../../../dist/cli/deploy/service.js'
import { withoutKey } from '../../../dist/cli/deploy/hosts/without-key.js'
import { tlsSettingsOf } from '../../../dist/config/tls-configs.js'
import { TestAuthority } from '../../../dist/node/tls/test-authority.js'
import { until } from '../../rig/processes.mjs'

const linux = { skip: process.platform !== 'linux' }
const template = readFileSync(new URL('../../../deploy/systemd/odradek.service', import.meta.url), 'utf8')
const unitPath = 'etc/systemd/system/odradek.service'
const settings = (text) => ({ 'server.properties': text })

const tools = {
  ssh: 'printf "%s\\n" "$@" > "$ROOT/ssh-words"; printf "Welcome\\nno newline"; echo Banner >&2; exec sh',
  sudo: 'shift; exec "$@"',
  id: 'echo 1000',
  sync: '',
  systemctl: `cd "$ROOT"; echo "$1" >> calls
case $1 in
  show) echo "MainPID=$(cat pid 2> /dev/null)" ;;
  enable) touch enabled ;;
  disable) rm enabled ;;
  is-enabled) test -e enabled ;;
  daemon-reload) if [ -e crash ]; then rm crash; kill -9 $PPID; fi ;;
  stop | restart)
    if [ -e pid ]; then kill "$(cat pid)"; rm pid; fi
    if [ $1 = restart ]; then sleep 300 > /dev/null 2>&1 & echo $! > pid; fi ;;
esac`,
}

/** A stopped node that npm installed. */
function machine(t) {
  const root = mkdtempSync(join(tmpdir(), 'host-'))
  const path = (name) => join(root, name)
  const read = (name) => readFileSync(path(name), 'utf8')
  const write = (name, text) => {
    mkdirSync(dirname(path(name)), { recursive: true })
    writeFileSync(path(name), text, { mode: text.startsWith('#!') ? 0o755 : 0o640 })
  }
  const tool = (name, script) => write(`bin/${name}`, `#!/bin/sh\n${script}\n`)
  for (const [name, script] of Object.entries(tools)) tool(name, script)
  write('run/systemd/system/.keep', '')
  write('etc/odradek/server.properties', 'a=1\n')
  write(unitPath, unitText(template, { user: 'kafka', gid: 99, program: [path('bin/npm odradek')], directories: ['/a b'] }))
  const env = { ROOT: root, PATH: `${path('bin')}:${dirname(process.execPath)}:${process.env.PATH}` }
  const hosts = []
  t.after(async () => {
    for (const host of hosts) await host.close()
    execFileSync(path('bin/systemctl'), ['stop'], { env })
    rmSync(root, { recursive: true })
  })
  const connect = async (options = {}) => {
    hosts.push(await sshConnector({ env, root, ...options })('h1'))
    return hosts.at(-1)
  }
  const archive = (script, unit = template) => {
    write('odradek-1/bin/odradek', `#!/bin/sh\n${script}\n`)
    write('odradek-1/deploy/systemd/odradek.service', unit)
    return archiveOf(execFileSync('tar', ['-cz', 'odradek-1'], { cwd: root }), 'the archive')
  }
  return { root, env, path, read, write, tool, connect, archive }
}

async function upgrade(host, release) {
  await host.stage(release)
  await host.switchTo({ release, files: {} })
  await host.restart()
  await host.confirm()
}

test('a session ignores banners, keeps values as text, and excludes a second one', linux, async (t) => {
  const { connect, read, path } = machine(t)
  const host = await connect({ user: 'ops', options: ['ConnectTimeout=1'] })
  assert.match(read('ssh-words'), /^-T\n-o\nConnectTimeout=1\n.*-l\nops\n--\nh1\nsh\n$/s)
  const files = { ...settings('a=$(echo b) `echo c` \'"é\u2028\n'), 'node.pem': 'key' }
  await host.writeFiles(files)
  assert.deepEqual((await host.inspect()).files, files)
  assert.equal(statSync(path('etc/odradek/node.pem')).mode & 0o777, 0o640)
  await assert.rejects(host.writeFiles({ '../a.pem': '' }), { kind: 'failed' })
  assert.equal(statSync(path('run/odradek-apply.lock')).mode & 0o777, 0o600)
  await assert.rejects(connect(), { kind: 'locked', message: new RegExp(`^h1: .*process ${process.pid}`) })
  await host.close()
  await assert.rejects(host.inspect(), { kind: 'unreachable' })
  await connect()
})

const local = '127.0.0.1'
const keyStoreOf = (ca, id) => issueCertificate(ca, 'cluster', { id, host: 'h1.invalid', names: [local] })

async function listen(t, server) {
  await once(server.listen(0, local), 'listening')
  t.after(() => server.close())
  return server.address().port
}

/** Resolves with all that the server sends. */
async function ask(network, host, port, tls) {
  const connection = await network.dial(host, port, { timeoutMs: 30_000, tls })
  return new Promise((resolve) => {
    let text = ''
    connection.start({ onData: (bytes) => (text += bytes), onClose: () => resolve(text) })
    connection.write([Buffer.from('?')])
  })
}

test('a host relays during a step and after an interrupt, and another host takes over', linux, async (t) => {
  const [{ connect, tool, path, write }, interruption] = [machine(t), new AbortController()]
  const [own, other] = await Promise.all([connect({ signal: interruption.signal }), machine(t).connect()])
  const long = 'ab'.repeat(500_000)
  const server = createServer((socket) => socket.on('error', () => {}).on('data', () => socket.end(long)))
  const port = await listen(t, server)
  const frozen = { name: 'h3', isOpen: () => true, dial: () => new PassThrough() }
  const bound = new Map([[`${local}:${port}`, { host: local, port }]])
  const network = relayedNetwork(
    [frozen, own, other].map((relay) => ({ relay, bound: relay === own ? bound : new Map() })),
    true,
  )
  tool('journalctl', 'cd "$ROOT"; touch busy; while [ -e busy ] && [ ! -e go ]; do sleep 0.05; done')
  const step = own.logTail(1)
  await until('the step runs', () => existsSync(path('busy')))
  assert.equal(await ask(network, local, port), long)
  interruption.abort()
  await assert.rejects(step, /interrupted/)
  await assert.rejects(own.restart(), /interrupted/)
  const open = own.dial({ host: local, port })
  await once(open, 'connect')
  write('go', '')
  assert.equal((await own.service()).process, null)
  await Promise.all([once(open, 'error'), own.close()])
  assert.equal(await ask(network, local, port), long)
})

test('a host logs in with its present certificate, and both ends verify the server', linux, async (t) => {
  const host = await machine(t).connect()
  const [ca, otherCa] = [createAuthority('cluster'), createAuthority('other')]
  const [key, trust] = [keyStoreOf(ca, 9), String(ca.chain[0])]
  const server = createTlsServer({ key, cert: key, ca: trust, requestCert: true, rejectUnauthorized: false }, (socket) =>
    socket.on('data', () => socket.end(socket.getPeerCertificate().subject?.CN ?? 'nobody')),
  )
  const target = { host: local, port: await listen(t, server) }
  const routes = [{ relay: host, bound: new Map(['h1.invalid:1', 'h2.invalid:1'].map((it) => [it, target])) }]
  const [asNode, asClient] = [true, false].map((it) => relayedNetwork(routes, it))
  const layer = new Map(Object.entries({ 'ssl.truststore.type': 'PEM', 'ssl.truststore.certificates': trust }))
  const tls = tlsSettingsOf(layer, { name: 'client', protocol: 'SSL' })
  await assert.rejects(ask(asNode, 'h1.invalid', 1, tls), /node\.pem/)
  for (const id of [1, 2]) {
    await host.writeFiles({ 'ca.pem': trust, 'node.pem': keyStoreOf(ca, id) })
    assert.equal(await ask(asNode, 'h1.invalid', 1, tls), `node-${id}`)
  }
  assert.equal(await ask(asClient, 'h1.invalid', 1, tls), 'nobody')
  for (const it of [asNode, asClient]) await assert.rejects(ask(it, 'h2.invalid', 1, tls), { code: 'ETLS', message: /ALTNAME/ })
  await host.writeFiles({ 'ca.pem': String(otherCa.chain[0]) })
  await assert.rejects(ask(asNode, 'h1.invalid', 1, tls), { code: 'ETLS', reason: 'untrusted-certificate' })
  server.close()
  await assert.rejects(ask(asNode, 'h1.invalid', 1, tls), { code: 'ECONNREFUSED' })
})

test("a host accepts an intermediate CA as its anchor, and no other CA of that one's root", linux, async (t) => {
  const host = await machine(t).connect()
  const root = new TestAuthority('CN=company')
  const [own, sibling] = ['CN=own', 'CN=sibling'].map((it) => new TestAuthority(it, root))
  const { key, certificate } = own.issue({ subject: 'CN=node', hosts: [local] })
  const port = await listen(
    t,
    createTlsServer({ key, cert: certificate }, (socket) => socket.on('data', () => socket.end('served'))),
  )
  const network = relayedNetwork([{ relay: host, bound: new Map() }], true)
  const tls = tlsSettingsOf(new Map(), { name: 'client', protocol: 'SSL' })
  await host.writeFiles({ 'ca.pem': own.certificate, 'node.pem': key + certificate })
  assert.equal(await ask(network, local, port, tls), 'served')
  await host.writeFiles({ 'ca.pem': sibling.certificate })
  await assert.rejects(ask(network, local, port, tls), { code: 'ETLS', reason: 'untrusted-certificate' })
})

test('a host names an error for which Node has no name', linux, async (t) => {
  const { connect, env, path, write } = machine(t)
  write(
    'quota.cjs',
    `require('node:fs').renameSync = () => {
      throw Object.assign(new Error('Unknown system error -122: Unknown system error -122, rename'), { code: 'Unknown', errno: -122, syscall: 'rename' })
    }`,
  )
  const host = await connect({ env: { ...env, NODE_OPTIONS: `--require ${path('quota.cjs')}` } })
  await assert.rejects(host.writeFiles({ 'ca.pem': 'new' }), /EDQUOT: rename/)
})

test('a host prints keys only on request, and a session without the lock changes nothing', linux, async (t) => {
  const { connect, env, root } = machine(t)
  const [host, key] = [await connect(), keyStoreOf(createAuthority('cluster'), 1)]
  await host.writeFiles({ 'node.pem': key, ...settings('listeners=A\nssl.key.password=secret\n') })
  const reader = await sshRelay('h1', { env, root })
  t.after(() => reader.close())
  assert.equal(reader.config, 'listeners=A\n')
  await assert.rejects(reader.restart(), /does not hold the lock/)
  const { files } = await reader.inspect()
  assert.doesNotMatch(files['node.pem'], /PRIVATE KEY/)
  assert.equal(files['node.pem'], withoutKey(key))
  await assert.rejects(host.writeFiles(files), /lacks its private key/)
  assert.equal((await host.inspect({ withKeys: true })).files['node.pem'], key)
})

test('at most eight logins run at once', linux, async (t) => {
  const { connect, tool, read, write } = machine(t)
  write('logins', '')
  tool('ssh', 'cd "$ROOT"; printf "(" >> logins; while [ -e logins ] && [ ! -e go ]; do sleep 0.05; done; printf ")" >> logins')
  const all = Promise.allSettled(Array.from({ length: 12 }, () => connect()))
  await until('the logins run', () => read('logins').length >= 8)
  write('go', '')
  await all
  assert.match(read('logins'), /^\({8}\).{15}$/)
})

test('a failed login names its remedy, and root needs no sudo', linux, async (t) => {
  const { connect, tool, path } = machine(t)
  tool('sudo', 'echo "sudo: a password is required" >&2; exit 1')
  await assert.rejects(connect(), /password is required.*--ssh-user root/)
  tool('id', 'echo 0')
  await connect()
  tool('ssh', 'echo "Host key verification failed." >&2; exit 255')
  await assert.rejects(connect(), /Run "ssh h1" once/)
  await assert.rejects(connect({ env: { PATH: path('none') } }), /Install the OpenSSH client/)
})

test('the login and the install script refuse an old Node, and change nothing', linux, async (t) => {
  const { connect, env, root, tool, write, path, archive } = machine(t)
  const refusal = (version) => `Odradek needs Node 26.15 or newer, but this is Node ${version}.`
  write('old-node.cjs', "Object.defineProperty(process, 'version', { value: 'v26.9.0' })")
  const login = connect({ env: { ...env, NODE_OPTIONS: `--require ${path('old-node.cjs')}` } })
  await assert.rejects(login, (error) => error.kind === 'unsupported' && error.message.includes(`/node: ${refusal('26.9.0')} `))
  await assert.rejects(login, /Odradek 0.8.0 comes before Node.*with a stop.*docs\/operations\/upgrade.md#upgrade-node\.$/)

  write('install', installScript)
  writeFileSync(path('release.tar.gz'), (await archive('')).bytes)
  const installWith = (script) => {
    tool('node', script)
    return spawnSync(path('install'), ['--prefix', root, '--archive', path('release.tar.gz')], { env, encoding: 'utf8' })
  }
  for (const version of ['20.19.0', '26.9.0']) assert.equal(installWith(`echo v${version}`).stderr, `${refusal(version)}\n`)
  assert.match(installWith('exit 127').stderr, /no Node runs on this host/)
  assert.equal(existsSync(path('opt')), false)
  for (const version of ['26.15.0', '27.0.0']) assert.equal(installWith(`echo v${version}`).status, 0)
})

test('a host that hangs is unreachable', linux, async (t) => {
  const { connect, tool } = machine(t)
  tool('ssh', 'exec sleep 300')
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const connecting = connect()
  t.mock.timers.tick(120_000)
  await assert.rejects(connecting, { kind: 'unreachable', message: /within 120 s/ })
})

test('an interrupted command does not wait for a host that hangs', linux, async (t) => {
  const { connect, tool } = machine(t)
  tool('ssh', 'exec sleep 300')
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const interruption = new AbortController()
  const connecting = connect({ signal: interruption.signal })
  interruption.abort()
  t.mock.timers.tick(5_000)
  await assert.rejects(connecting, { message: /session is closed/ })
  await assert.rejects(connect({ signal: interruption.signal }), { name: 'AbortError' })
})

test('the next session reverts a switch that died halfway, and keeps newer keys and edits', linux, async (t) => {
  const { connect, archive, read, write } = machine(t)
  const [first, release, unit] = [await connect(), await archive(''), read(unitPath)]
  const running = await first.restart()
  assert.match(read('calls'), /reset-failed\nrestart/)
  await first.stage(release)
  write('crash', '')
  const files = { ...settings('a=2\n'), 'applied.properties': 'a=2\n', 'node.pem': 'old' }
  await assert.rejects(first.switchTo({ release, files }), { kind: 'unreachable' })
  const host = await connect()
  const state = await host.inspect()
  assert.deepEqual(state.unconfirmed, { release: null, settings: 'a=1\n' })
  assert.deepEqual(state.process, { id: running.process.id, settings: 'a=1\n', hasCurrentRelease: false })
  await host.writeFiles({ 'node.pem': 'new' })
  await host.switchTo({ release, files: settings('a=3\n') })
  write('etc/odradek/server.properties', 'a=4\n')
  assert.deepEqual(await host.revert(), running)
  assert.deepEqual((await host.inspect()).files, { ...settings('a=1\n'), 'node.pem': 'new' })
  assert.deepEqual([read(unitPath), read('etc/odradek/server.properties.edited')], [unit, 'a=4\n'])

  await host.switchTo({ release, files })
  assert.equal((await host.restart()).process.settings, 'a=2\n')
  assert.equal((await host.revert()).process.settings, 'a=1\n')
  await host.disable()
  assert.deepEqual(await host.service(), { process: null, isEnabled: false })
})

test('releases of one name stay apart, bring their unit, and are pruned', linux, async (t) => {
  const { connect, archive, read, write, tool, path } = machine(t)
  const releases = [await archive('# 1'), await archive('# 2'), await archive('# 3', template.replace('RestartSec=5', 'RestartSec=7'))]
  write('opt/odradek/by-hand/bin/odradek', '')
  for (const release of releases) {
    const host = await connect()
    await upgrade(host, release)
    await host.close()
  }
  write('opt/odradek/current/server.code-cache', '')
  const host = await connect()
  const { release, unconfirmed } = await host.inspect()
  assert.deepEqual([release, unconfirmed], [{ name: 'odradek-1', digest: releases[2].digest }, null])
  assert.match(read(unitPath), /User=kafka\nGroup=99\n.*current\/bin\/odradek server .*RestartSec=7.*ReadWritePaths="\/a b"/s)
  assert.equal((await archiveOf((await host.fetchRelease(release)).bytes, 'the copy')).digest, release.digest)
  await assert.rejects(host.stage(await archive('echo broken >&2; exit 1')), /broken/)
  tool('tar', 'echo "tar: No space left on device" >&2; exit 2')
  await assert.rejects(host.stage(releases[0]), /No space left/)
  assert.deepEqual(readdirSync(path('opt/odradek')).sort(), ['by-hand', 'current', 'odradek-1+2', 'odradek-1+3'])
})

test('a revert restores the settings that the node ran with, and the latest controllers', linux, async (t) => {
  const { connect, write } = machine(t)
  const controllers = 'controller.quorum.bootstrap.servers=h4:9093\n'
  const host = await connect()
  await host.restart()
  write('etc/odradek/server.properties', `a=bad\n${controllers}`)
  await host.switchTo({ release: null, files: settings(`a=bad\n${controllers}`), liveKeys: ['controller.quorum.bootstrap.servers'] })
  await host.restart()
  assert.equal((await host.inspect()).unconfirmed.settings, `a=1\n${controllers}`)
  assert.equal((await host.revert()).process.settings, `a=1\n${controllers}`)
})

test('an upgrade keeps a unit that was edited', linux, async (t) => {
  const { connect, archive, read, write } = machine(t)
  const host = await connect()
  await upgrade(host, await archive('# 1'))
  write(unitPath, read(unitPath).replace(/LimitNOFILE=.*/, 'LimitNOFILE=7'))
  await upgrade(host, await archive('# 2', template.replace('RestartSec=5', 'RestartSec=7')))
  assert.match(read(unitPath), /LimitNOFILE=7/)
})

test('checks and installations get private copies of their files', linux, async (t) => {
  const { connect, archive, tool, write, path } = machine(t)
  const host = await connect()
  write('etc/default/odradek', 'SITE="a b"\n')
  tool('npm odradek', 'echo "$SITE" "$(cat "$(cut -d= -f2 "$3")")"; exit 1')
  const files = { ...settings('key=/etc/odradek/node.pem\n'), 'node.pem': 'new' }
  assert.deepEqual(await host.check({ release: null, files }), ['"odradek config check" failed: a b new'])
  await host.install({ install: 'true' }, await archive('# 1'))
  await assert.rejects(host.install({ install: 'echo "$@"; exit 70' }, await archive('# 2')), /--user kafka/)
  assert.equal(readlinkSync(path('opt/odradek/current')), 'odradek-1')
  assert.equal(existsSync(path('run/odradek-apply')), false)
})

test('an added log directory is formatted and writable, and an unmounted one stays empty', linux, async (t) => {
  const { connect, tool, read, write, path } = machine(t)
  const logDirs = (...names) => ({ release: null, files: settings(`log.dirs=${names.map(path).join(',')}\n`) })
  tool('npm odradek', '')
  write('first/meta.properties', 'version=J\ncluster.id=c\nnode.id=2\ndirectory.id=d\n')
  for (const name of ['unmounted', 'new']) mkdirSync(path(name))
  const host = await connect()
  await host.writeFiles(logDirs('first', 'unmounted').files)
  assert.match(String(await host.check(logDirs('first', 'typo', 'bin'))), /typo is missing.*bin is not empty/)
  await host.switchTo(logDirs('first', 'unmounted', 'new'))
  assert.match(read('new/meta.properties'), /^version=1\ncluster.id=c\nnode.id=2\ndirectory.id=[\w-]{22}\n$/)
  assert.deepEqual(readdirSync(path('unmounted')), [])
  assert.ok(read(unitPath).includes(`ReadWritePaths="/a b" ${path('new')}\n`))
})

test('the install script distinguishes builds of one name', linux, async (t) => {
  const { root, env, archive, write, path } = machine(t)
  write('install', installScript)
  const releases = await Promise.all(['# 1', '# 2', '# 2', '# 1'].map((script) => archive(script)))
  const targets = releases.map(({ bytes }) => {
    writeFileSync(path('release.tar.gz'), bytes)
    execFileSync(path('install'), ['--prefix', root, '--archive', path('release.tar.gz')], { env })
    return readlinkSync(path('opt/odradek/current'))
  })
  assert.deepEqual(targets, ['odradek-1', 'odradek-1+2', 'odradek-1+2', 'odradek-1'])
})

test('the last drop-in decides whether the service follows the release and the settings', linux, async (t) => {
  const { connect, archive, path, write } = machine(t)
  const host = await connect()
  const uses = async () => Object.values((await host.inspect()).startCommand)
  assert.deepEqual(await uses(), [`/${unitPath}`, true, true])
  await upgrade(host, await archive(''))
  const [linked, pinned] = ['current', 'odradek-1'].map((it) => path(`opt/odradek/${it}/bin/odradek`))
  mkdirSync(path('usr/bin'), { recursive: true })
  symlinkSync(linked, path('usr/bin/odradek'))
  for (const name of ['a.conf', 'b.conf', 'c.conf.old']) write(`run/systemd/system/odradek.service.d/${name}`, 'ExecStart=/other\n')
  write(`${unitPath}.d/c.conf`, '[Service]\nExecStartPre=/other\n# ExecStart=/other\n')
  for (const [command, ...expected] of [
    [`${pinned} server /etc/odradek/server.properties`, false, true],
    [`taskset 1 \\\n  "${linked}" server /etc/odradek/server.properties`, true, true],
    ['-odradek server /etc/other.properties', true, false],
    [`odradek server /etc/odradek/server.properties --override super.users=${'User:a;'.repeat(50)}`, true, true],
  ]) {
    write(`${unitPath}.d/b.conf`, `[Service]\nExecStart=\nExecStart = ${command}\n`)
    assert.deepEqual(await uses(), [`/${unitPath}.d/b.conf`, ...expected], command)
  }
})

test('a service counts as enabled only if that outlasts a reboot', linux, async (t) => {
  const { connect, tool } = machine(t)
  const host = await connect()
  await host.enable()
  assert.equal((await host.service()).isEnabled, true)
  tool('systemctl', 'echo enabled-runtime')
  assert.equal((await host.service()).isEnabled, false)
})

test('an interrupt ends the sessions of "recover"', linux, (t) => {
  const { root, env, tool } = machine(t)
  tool('ssh', 'kill -INT $PPID; exec cat > /dev/null')
  const program = fileURLToPath(new URL('../../../dist/app/odradek.cjs', import.meta.url))
  const options = { cwd: root, env, timeout: 60_000 }
  const { status, stderr } = spawnSync(process.execPath, [program, 'recover', 'directory', '--from', 'h1'], options)
  assert.match(String(stderr), /Interrupted/)
  assert.equal(status, 130)
})

test('a revert can undo an edit that followed a reboot, and saves it', linux, async (t) => {
  const { connect, read, write } = machine(t)
  const host = await connect()
  for (const isSwitched of [false, true]) {
    write('etc/odradek/server.properties', 'a=bad\n')
    if (isSwitched) await host.switchTo({ release: null, files: { 'applied.properties': 'a=bad\n' } })
    await host.restart()
    assert.equal((await host.revert('a=1\n')).process.settings, 'a=1\n')
    const { files, unconfirmed } = await host.inspect()
    assert.deepEqual([files, unconfirmed, read('etc/odradek/server.properties.edited')], [settings('a=1\n'), null, 'a=bad\n'])
  }
})

test('a revert keeps the edits that earlier reverts saved', linux, async (t) => {
  const { connect, read, write } = machine(t)
  const host = await connect()
  write('etc/odradek/server.properties', 'a=1\n')
  for (const text of ['a=2\n', 'a=3\n', 'a=4\n']) await host.revert(text)
  const saved = ['.1', '.2', ''].map((it) => read(`etc/odradek/server.properties.edited${it}`))
  assert.deepEqual(saved, ['a=1\n', 'a=2\n', 'a=3\n'])
})

test('a node may be recovering, unless a run restarted it while it was up', linux, async (t) => {
  const { connect, path, env } = machine(t)
  const host = await connect()
  const afterChange = async () => {
    await host.switchTo({ release: null, files: {} })
    await host.restart()
    return (await host.inspect()).mayBeRecovering
  }
  assert.deepEqual([await afterChange(), await afterChange()], [true, true])
  await host.confirm()
  assert.equal(await afterChange(), false)
  execFileSync(path('bin/systemctl'), ['restart'], { env })
  assert.equal((await host.inspect()).mayBeRecovering, true)
})

test('an inspection hashes only the current release, and again only after an edit', linux, async (t) => {
  const { connect, archive, write, path } = machine(t)
  const [cache, program] = ['run/odradek-apply-digests', 'opt/odradek/current/bin/odradek']
  const [first, release] = [await connect(), await archive('# 1')]
  await upgrade(first, release)
  await first.close()
  const digest = async () => {
    const host = await connect()
    const state = await host.inspect()
    await host.close()
    return state.release.digest
  }
  write('opt/odradek/other/bin/odradek', '')
  utimesSync(path(program), 1, 1)
  assert.equal(await digest(), release.digest)
  const [entry, ...others] = readdirSync(path(cache))
  assert.deepEqual(others, [])
  write(`${cache}/${entry}`, '{"digest":"cached"}')
  write('opt/odradek/current/server.code-cache', '')
  assert.equal(await digest(), 'cached')
  write(program, '#!/bin/sh\n# 2\n')
  utimesSync(path(program), 1, 1)
  assert.equal(await digest(), (await archive('# 2')).digest)
})

test('a host knows the version of its files and its process, and the one that a revert would restore', linux, async (t) => {
  const { connect, archive, write, path } = machine(t)
  const writePackage = (directory, version) => {
    write(`${directory}/package.json`, JSON.stringify({ name: 'odradek', version }))
    write(`${directory}/dist/app/odradek.cjs`, '#!/bin/sh\n')
  }
  writePackage('npm', '0.6.0')
  symlinkSync(path('npm/dist/app/odradek.cjs'), path('bin/npm odradek'))
  mkdirSync(path('odradek-1/bin'), { recursive: true })
  writePackage('odradek-1', '0.9.0')
  symlinkSync('../dist/app/odradek.cjs', path('odradek-1/bin/odradek'))
  const [host, release] = [await connect(), await archive('')]
  const versions = async () => {
    const { runningVersion, previousVersion } = await host.inspect()
    return [runningVersion, previousVersion]
  }
  assert.equal((await host.inspect()).installedVersion, '0.6.0')
  await host.restart()
  assert.deepEqual(await versions(), ['0.6.0', null])
  await host.stage(release)
  await host.switchTo({ release, files: {} })
  assert.deepEqual(await versions(), ['0.6.0', '0.6.0'])
  assert.equal((await host.inspect()).installedVersion, '0.9.0')
  await host.stop()
  assert.deepEqual([await versions(), await host.service()], [[null, '0.6.0'], { process: null, isEnabled: true }])
  await host.restart()
  await host.confirm()
  assert.deepEqual(await versions(), ['0.9.0', null])
})

void test('a host reports the processes of its brokers, and a crash of the service', linux, async (t) => {
  const { connect, write, tool } = machine(t)
  const host = await connect()
  // This process stands for the supervisor.
  write('shown', `MainPID=${process.pid}`)
  tool('systemctl', 'cat "$ROOT/shown"')
  const start = (word, detached) => spawn('sh', ['-c', 'read line', word], { detached })
  const children = [start('server', true), start('server', false), start('helper', true)]
  try {
    const { process: main, hasCrashed } = await host.inspect()
    assert.deepEqual([main.brokers.map((it) => parseInt(it)), hasCrashed], [[children[0].pid], false])
  } finally {
    for (const child of children) child.kill()
  }
  for (const [restarts, result, expected] of [
    [0, 'success', false],
    [10, 'success', true],
    [0, 'signal', true],
  ]) {
    write('shown', `NRestarts=${restarts}\nResult=${result}\n`)
    assert.equal((await host.inspect()).hasCrashed, expected)
  }
})

test("a whole folder gets the install's checks", linux, async (t) => {
  const { connect, archive } = machine(t)
  const host = await connect()
  const release = await archive(`case "$*" in *'--user kafka --check') echo Not empty. >&2; exit 70 ;; esac`)
  await host.stage(release)
  assert.deepEqual(await host.check({ release, files: { ...settings(''), install: installScript } }), ['Not empty.'])
})
