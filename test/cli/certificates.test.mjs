// @tier integration, full
// @seconds 12
// `init`, `tls renew` and `tls status` against a node with real TLS.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, readFileSync } from 'node:fs'
import { get } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { createServer } from 'node:tls'
import { createAuthority, issueCertificate } from '../../dist/cli/deploy/authority.js'
import { readCluster, writeCluster } from '../../dist/cli/deploy/cluster-directory.js'
import { dist } from '../rig/build.mjs'
import { runCli, spawnCli } from '../rig/cli.mjs'
import { without } from '../rig/peers.mjs'
import { freePorts, spawnBound, temporaryDirectory, until } from '../rig/processes.mjs'
import { runsAllVariants } from '../rig/variants.mjs'

async function outputOf(running, expected = 0) {
  const { status, stdout, stderr } = await running
  assert.equal(status, expected, stdout + stderr)
  return stdout + stderr
}

test('the certificates of a running cluster', async (t) => {
  const root = temporaryDirectory('certificates')
  const [cluster, copy, host] = ['cluster', 'copy', 'host'].map((it) => join(root, it))
  const ports = await freePorts(4)
  const portOptions = ['port', 'controller-port', 'internal-port', 'http-port'].map((it, at) => `--${it}=${ports[at]}`)
  const run = (line, status) => outputOf(runCli([...line.split(' '), '--command-config', join(cluster, 'admin/client.properties')]), status)
  const renew = (...args) => outputOf(runCli(['tls', 'renew', '--cluster', cluster, ...args]))
  const install = () => outputOf(spawnCli(['node', 'install', join(cluster, '127.0.0.1'), '--prefix', host]))
  await outputOf(spawnCli(['deploy', 'init', '--hosts=127.0.0.1', '--plain-user=ops', '--out', cluster, ...portOptions]))
  cpSync(cluster, copy, { recursive: true })
  assert.match(await renew(), /Renewing without a check/)
  await install()
  const node = spawnBound([process.execPath, join(dist, 'app/main.js'), 'server', join(host, 'etc/odradek/server.properties')], {
    stdio: 'ignore',
  })
  const closed = once(node, 'close')
  t.after(async () => {
    node.kill('SIGKILL')
    await closed
  })
  await run('health --wait 60s')

  await t.test('kcat logs in with PLAIN, and has only the rights of its ACLs', { skip: without('kcat') }, async () => {
    const common = ['-F', join(cluster, 'admin/librdkafka-ops.conf'), '-t', 'orders']
    const kcat = (args, input) => execFileSync('kcat', [...common, ...args], { input, encoding: 'utf8', stdio: 'pipe', timeout: 30_000 })
    await run('topic create orders')
    assert.match(kcat(['-L']), /authorization failed/)
    await run('acl create --allow-principal User:ops --producer --consumer --topic orders --group ops')
    await until('the ACL applies', () => !kcat(['-L']).includes('authorization failed'))
    kcat(['-P'], 'hello\n')
    assert.equal(kcat(['-C', '-c1']), 'hello\n')
  })

  await t.test('the metrics name a topic only with the password that init has created', async () => {
    const read = (name) => readFileSync(join(cluster, 'admin', name), 'utf8').trim()
    const scrape = async (auth) => {
      const [response] = await once(get(`https://127.0.0.1:${ports[3]}/metrics`, { ca: read('ca.pem'), auth }), 'response')
      assert.equal(response.statusCode, 200)
      return text(response)
    }
    await run('topic create payroll')
    await until('the topic has metrics', async () => (await scrape(`prometheus:${read('metrics-password')}`)).includes('topic="payroll"'))
    assert.doesNotMatch(await scrape(), /payroll/)
  })

  await t.test('status fails until the certificate for a new client address is installed', async () => {
    await renew('--client-address', 'localhost')
    assert.match(await run('tls status --wait 200ms', 2), /Node 1 \(not-installed\).*odradek deploy/)
    await run(`topic list -b localhost:${ports[0]}`, 1)
    await install()
    await run('tls status --wait 60s')
    await run(`topic list -b localhost:${ports[0]}`)
  })

  await t.test('a broker that the cluster does not list gets no certificate', async () => {
    const before = readCluster(cluster)
    const removed = { id: 2, host: '127.0.0.2', roles: ['broker'], rack: null, directoryId: 'r'.repeat(22), isInitialVoter: false }
    writeCluster(cluster, { ...before, description: { ...before.description, nodes: [...before.description.nodes, removed] } })
    assert.match(await renew(), /Skipped 127\.0\.0\.2/)
    assert.ok(!existsSync(join(cluster, '127.0.0.2')))
    writeCluster(cluster, before)
  })

  if (runsAllVariants)
    await t.test('an old copy cannot renew after any step of a CA change', async () => {
      const certificate = () => readFileSync(join(copy, '127.0.0.1/node.pem'), 'utf8')
      const before = certificate()
      for (const step of ['trust', 'issue', 'finish']) {
        await renew('--new-ca', step)
        await install()
        await run('tls status --wait 60s')
        assert.match(await outputOf(runCli(['tls', 'renew', '--cluster', copy]), 1), /old copy.*odradek recover directory/)
      }
      assert.equal(certificate(), before)
      assert.match(await renew('--new-ca', 'finish'), /All nodes trust only the current CA/)
      await run('tls status')
    })

  await t.test('a renewal works after the certificate has expired', async (st) => {
    const past = Date.now() - 900 * 86_400_000
    const { description } = readCluster(cluster)
    const ca = createAuthority(description.clusterId, past)
    const pem = issueCertificate(ca, description.clusterId, description.nodes[0], 'node', past)
    // A bare TLS server stands in for a node that has run past the expiry.
    const server = createServer({ key: pem, cert: pem }).listen(0, '127.0.0.1')
    st.after(() => server.close())
    await once(server, 'listening')
    writeCluster(cluster, { description, tls: { ca, trusted: ca.chain, publicCa: null } })
    assert.match(await renew('-b', `127.0.0.1:${server.address().port}`), /Wrote new certificates.*has expired/s)
  })
})
