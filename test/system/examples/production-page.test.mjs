// @tier integration, full
// @needs npm-registry
// @seconds 90
// Follows docs/operations/deploy.md and upgrade.md on virtual machines, from the release archive, while an application writes and reads.
// The integration tier ends after the first new broker. ODRADEK_ARCHIVE names an archive that is already built.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { buildArchive, writeChecksum } from '../../../scripts/lib/release-archive.mjs'
import { versionOf } from '../../../scripts/lib/release-checks.mjs'
import { blocksOf, samplesOf } from '../../rig/doc-samples.mjs'
import { root } from '../../rig/peers.mjs'
import { spawnBound, until } from '../../rig/processes.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { needsHosts } from '../chaos/hosts.mjs'
import { startMachines } from './machines.mjs'

const page = 'docs/operations/deploy.md'
const release = `odradek-${versionOf(root)}`
const timeoutMs = 300_000
const linesOf = (text) => text.split('\n').filter((it) => it !== '')

/** Each line of `expected` must appear, with "…" for any text. */
function assertPrinted(output, expected) {
  for (const line of linesOf(expected))
    assert.match(output, new RegExp(`^${line.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&').replaceAll('…', '.*')}$`, 'm'))
}

/** Runs the commands under a heading, and compares their output. `afterBlock` is the reader's work between two blocks. */
async function follow(machine, heading, { input = '', afterBlock = async () => {} } = {}) {
  const blocks = blocksOf(page).filter((it) => it.heading === heading)
  assert.ok(blocks.length > 0, `${page} has no commands under "${heading}"`)
  let output = ''
  for (const { language, code } of blocks) {
    if (language === 'text') assertPrinted(output, code)
    if (language !== 'sh') continue
    output = await machine.run(code, input)
    await afterBlock()
  }
  return output
}

/** The application runs on the administrator's machine, with the page's settings and the client of the archive. */
class Application {
  acknowledged = ''
  errors = ''
  starts = 0

  constructor(admin) {
    this.admin = admin
    mkdirSync(join(admin.home, 'node_modules'))
    symlinkSync(join(admin.home, release), join(admin.home, 'node_modules', 'odradek'))
    copyFileSync(new URL('production-load.mjs', import.meta.url), join(admin.home, 'load.mjs'))
  }

  async start(password) {
    const { home, enter } = this.admin
    writeFileSync(join(home, 'billing.properties'), samplesOf(page, 'Add an application', 'properties').replace('<password>', password))
    copyFileSync(join(home, 'cluster', 'admin', 'ca.pem'), join(home, 'ca.pem'))
    this.child = spawnBound([enter, 'node', 'load.mjs', String((this.starts += 1))], { stdio: 'pipe' })
    this.closed = once(this.child, 'close')
    this.child.stdout.on('data', (bytes) => (this.acknowledged += bytes))
    this.child.stderr.on('data', (bytes) => (this.errors += bytes))
    await this.progress()
  }

  async progress() {
    const { length } = this.acknowledged
    await until('a send is acknowledged', () => this.acknowledged.length > length || this.child.exitCode !== null, { timeoutMs })
    assert.equal(this.child.exitCode, null, this.errors)
  }

  async stop() {
    this.child.stdin.end()
    assert.deepEqual(await this.closed, [0, null], this.errors)
  }
}

/** Upgrades node 2 to a copy of the release under another name, and goes back. */
async function upgradeAndGoBack({ admin, h2 }) {
  const text = readFileSync(join(root, 'docs/operations/upgrade.md'), 'utf8')
  const [unpack, check, drain, restart, wait, features] = Array.from(text.matchAll(/^ *```sh\n(.*?)^ *```/gms), ([, code]) => code)
  const next = join(h2.home, 'odradek-next.tar.gz')
  await admin.run(`tar -I 'gzip -1' -cf '${next}' --transform 's/^${release}/odradek-next/' ${release}`)
  writeChecksum(next)
  await h2.run(unpack)
  await admin.run(check)
  for (const name of ['odradek-next', release]) {
    await admin.run(drain)
    await h2.run(name === release ? `release=${release}\n${restart}` : restart)
    await admin.run(wait)
    await h2.run(`grep -q /opt/odradek/${name}/node_modules/ /proc/$(cat /run/odradek.pid)/maps`)
  }
  await admin.run(features)
}

test('the set-up takes five different commands', () => {
  const commands = samplesOf(page, 'Set up the cluster', 'sh').replace(/^for .*?; do (.*); done$/m, '$1')
  assert.ok(linesOf(commands.replaceAll(' && ', '\n')).length <= 5, commands)
})

test('an operator can follow the production page', { skip: needsHosts(), timeout: 1_200_000 }, async (t) => {
  const { machines, destroy, stop } = await startMachines(runsAllVariants ? 7 : 6)
  const { admin, h1 } = machines
  let application
  t.after(() => {
    application?.child?.kill('SIGKILL')
    stop()
  })
  const headings = new Set(blocksOf(page).map((it) => it.heading))
  async function step(heading, work = () => follow(admin, heading)) {
    const started = performance.now()
    try {
      await work(heading)
      await application?.progress()
    } catch (error) {
      for (const [name, machine] of Object.entries(machines)) t.diagnostic(`${name}:\n${linesOf(machine.log()).slice(-15).join('\n')}`)
      throw error
    }
    headings.delete(heading)
    console.log(`${heading}: ${Math.round(performance.now() - started)} ms`)
  }

  await step('Get the release', async (heading) => {
    const built = process.env.ODRADEK_ARCHIVE
    if (built === undefined) buildArchive(root, admin.home)
    else for (const it of ['', '.sha256']) copyFileSync(built + it, join(admin.home, `${release}.tar.gz${it}`))
    await admin.run('sha256sum --check *.sha256')
    await follow(admin, heading)
  })
  await step('Set up the cluster')
  const identity = await h1.run('stat -c %U /proc/$(cat /run/odradek.pid) /var/lib/odradek/meta.properties; id -u odradek')
  assert.match(identity, /^odradek\nodradek\n[1-9]/)
  await step('Add an application', async (heading) => {
    await follow(admin, heading, { input: 'first-password\n' })
    application = new Application(admin)
    await application.start('first-password')
  })
  await step('Monitor')
  if (runsAllVariants) await step('Go to five controllers')
  await step('Add a broker')
  assert.match(await admin.run('odradek health --wait'), new RegExp(`^Brokers +${runsAllVariants ? 6 : 4} up`, 'm'))

  if (runsAllVariants) {
    await step('Upgrade', () => upgradeAndGoBack(machines))
    await destroy('h2')
    await step('Replace a dead host')
    await step('Renew certificates')
    await step('Change the CA', async (heading) => {
      const oldCa = readFileSync(join(admin.home, 'ca.pem'), 'utf8').trim()
      const afterBlock = () => application.stop().then(() => application.start('first-password'))
      await follow(admin, heading, { afterBlock })
      for (const file of [join(admin.home, 'ca.pem'), join(h1.root, 'etc/odradek/ca.pem')])
        assert.ok(!readFileSync(file, 'utf8').includes(oldCa), `${file} still has the old CA`)
    })
    await step('Withdraw a leaked password', async (heading) => {
      await application.stop()
      await follow(admin, heading, { input: 'second-password\n' })
      const isRefused = (error) => /authentication/i.test(error.message)
      await until(
        'the old password is refused',
        () => admin.run('odradek topic list --command-config billing.properties').then(() => false, isRefused),
        { timeoutMs },
      )
      await application.start('second-password')
    })
    await step('Reset the admin password', async (heading) => {
      await follow(h1, heading, { input: 'new-admin-password\n' })
      await admin.run('sed -i "s/$(cat cluster/admin/password)/new-admin-password/" cluster/admin/client.properties')
      await until('the new password works', () => admin.run('odradek health --wait'), { timeoutMs })
    })
    assert.deepEqual([...headings], [], 'these sections were not followed')
    for (const name of ['h1', 'h3']) assert.equal(machines[name].log().match(/\(node-started\)/g).length, 1, `${name} was restarted`)
  }

  await application.stop()
  await admin.run('odradek consume orders --to-end > stored')
  const stored = linesOf(readFileSync(join(admin.home, 'stored'), 'utf8'))
  assert.deepEqual(stored.toSorted(), linesOf(application.acknowledged).toSorted())
  t.diagnostic(`${stored.length} records`)
})
