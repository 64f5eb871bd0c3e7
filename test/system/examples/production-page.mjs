// The reader's way through docs/operations/deploy.md and upgrade.md.
import assert from 'node:assert/strict'
import { runsAllVariants } from '../../rig/variants.mjs'
import { until } from '../../rig/processes.mjs'
import {
  assertRelease,
  assertRetention,
  assertSetting,
  killAndRepeat,
  mainPid,
  startsDuring,
  tryBrokenRelease,
} from './production-checks.mjs'
import { pages, sections, timeoutMs } from './production-site.mjs'

const { deploy, upgrade, byHand } = pages

/** Needs h1 to h3. */
export async function setUp(site, archive) {
  await site.upload(archive)
  await site.follow(deploy, 'Get the release')
  await site.follow(deploy, 'Set up the cluster')
  await assertSetting(site, [1, 2, 3], 'log.flush.interval.messages', 1)
  const identity = await site.on('h1').run(`stat -c %U /proc/$(${mainPid}) /var/lib/odradek/meta.properties; id -u odradek`)
  assert.match(identity, /^odradek\nodradek\n[1-9]/)
  await site.addApplication()
  await site.follow(deploy, 'Monitor')
  await site.step('The status commands', () => site.admin.run('odradek node list; odradek cluster connection list; odradek tls status'))
}

/** The page's setting goes to the metadata log. The second one is static, so it needs a roll. */
export async function changeSetting(site) {
  assert.deepEqual(await startsDuring(site, () => site.follow(deploy, 'Change a setting')), [0, 0, 0])
  await assertRetention(site, [1, 2, 3])
  const roll = () => site.admin.run('odradek deploy --yes --set offsets.retention.minutes=20160')
  assert.deepEqual(await startsDuring(site, () => site.step('A static setting', roll)), [1, 1, 1])
  await assertSetting(site, [1, 2, 3], 'offsets.retention.minutes', 20160)
  await assertRetention(site, [1, 2, 3])
}

export async function editHost(site) {
  const starts = await startsDuring(site, async () => {
    await site.on('h3').run('echo num.partitions=7 >> /etc/odradek/server.properties')
    assert.match(await site.admin.fail('odradek deploy --yes'), /num\.partitions/)
    await site.follow(deploy, 'Keep an edit made on a host')
  })
  assert.deepEqual(starts, [0, 0, 1])
  await site.admin.run('grep -x num.partitions=7 cluster/h3/server.properties')
  await assertSetting(site, [3], 'num.partitions', 7)
}

/** A join cannot choose between the value of `editHost` and that of the other hosts. */
async function spreadEdit(site) {
  assert.match(await site.admin.fail('odradek node join h4 --role both --no-wait'), /^ {2}num\.partitions differs/m)
  await site.admin.run('odradek deploy --yes --set num.partitions=7')
  await assertSetting(site, [1, 2, 3], 'num.partitions', 7)
}

/** Needs h6. */
export async function addBroker(site, id) {
  assert.deepEqual(await startsDuring(site, () => site.follow(deploy, 'Add a broker')), [0, 0, 0])
  assert.match(await site.admin.run('odradek health --wait'), new RegExp(`^Brokers +${id} up`, 'm'))
}

async function renewClientFile({ admin, application }, password) {
  await application.stop()
  await admin.run('odradek user create billing --client-file billing.properties --yes', `${password}\n`)
  await application.start()
}

async function changeCa(site) {
  const oldCa = (await site.admin.run('cat cluster/admin/ca.pem')).trim()
  await site.follow(deploy, 'Change the CA', { afterBlock: () => renewClientFile(site, 'first-password') })
  for (const trusted of [await site.admin.run('cat cluster/admin/ca.pem'), await site.on('h1').run('cat /etc/odradek/ca.pem')])
    assert.ok(!trusted.includes(oldCa), 'the old CA is still trusted')
}

async function changePasswords(site) {
  const { admin, application } = site
  await application.stop()
  await admin.run('cp billing.properties leaked.properties')
  await site.follow(deploy, 'Withdraw a leaked password', { input: 'second-password\n' })
  const isRefused = async () => /authentication/i.test(await admin.fail('odradek topic list --command-config leaked.properties'))
  await until('the old password is refused', isRefused, { timeoutMs })
  await application.start()

  await site.follow(deploy, 'Reset the admin password', { on: 'h1', input: 'new-admin-password\n' })
  await admin.run('sed -i "s/$(cat cluster/admin/password)/new-admin-password/" cluster/admin/{client.properties,password}')
  await until('the new password works', () => admin.run('odradek health --wait'), { timeoutMs })
}

async function rebuildDirectory(site) {
  await site.admin.run('rm -r cluster')
  await site.follow(deploy, 'Rebuild a lost directory', { afterBlock: () => renewClientFile(site, 'second-password') })
  await site.admin.run('odradek deploy --yes; odradek tls status --wait; odradek health --wait')
  await site.admin.run('grep -x num.partitions=7 cluster/h3/server.properties')
}

/** The sections after `changeSetting`. Needs h4 to h7. */
export async function followLaterSections(site) {
  await editHost(site)
  await spreadEdit(site)
  assert.deepEqual(await startsDuring(site, () => site.follow(deploy, 'Restart all nodes')), [1, 1, 1])
  async function withoutRestarts() {
    await site.follow(deploy, 'Go to five controllers')
    await addBroker(site, 6)
    await assertRetention(site, [6])
    await assertSetting(site, [6], 'offsets.retention.minutes', 20160)
    await site.rig.destroy('h2')
    await site.follow(deploy, 'Replace a dead host')
    await assertRetention(site, [2], ['h7'])
    await assertSetting(site, [2], 'offsets.retention.minutes', 20160)
    await site.follow(deploy, 'Renew certificates')
    await changeCa(site)
    await changePasswords(site)
    await rebuildDirectory(site)
  }
  assert.deepEqual(await startsDuring(site, withoutRestarts, ['h1', 'h3']), [0, 0])
  site.assertFollowed(deploy, (section) => !Object.values(sections).includes(section))
}

const [oldRelease, newRelease] = ['odradek-*/', 'new/odradek-*/']

/** The old release sets the cluster up with its own commands. */
async function setUpOld(site, oldArchive, version) {
  await site.upload(oldArchive)
  await site.follow(deploy, 'Get the release')
  await site.follow(version === '0.5.0' ? byHand : deploy, 'Set up the cluster', { isOldRelease: version !== '0.8.0' })
}

async function prepare(site, newArchive) {
  await site.upload(newArchive, 'new')
  await site.follow(upgrade, '1. Prepare')
  await site.addApplication()
}

/** For a cluster of 0.8.0. Needs h1 to h3. */
export async function followUpgradePage(site, oldArchive, newArchive) {
  await setUpOld(site, oldArchive, '0.8.0')
  if (runsAllVariants) assert.deepEqual(await startsDuring(site, () => site.follow(upgrade, 'Upgrade Node')), [1, 0, 0])
  await prepare(site, newArchive)

  assert.deepEqual(await startsDuring(site, () => site.follow(upgrade, '2. Replace each node')), [1, 1, 1])
  await assertRelease(site, newRelease)
  if (!runsAllVariants) return
  for (const starts of [1, 0]) {
    assert.deepEqual(await startsDuring(site, () => site.follow(upgrade, 'Go back')), [starts, starts, starts])
    await assertRelease(site, oldRelease)
  }
  await killAndRepeat(site, '--archive new/odradek-*.tar.gz')
  await assertRelease(site, newRelease)
  await tryBrokenRelease(site, newRelease)
  const levels = await site.follow(upgrade, '3. Raise the feature levels')
  assert.match(levels, /^metadata\.version +33 \(4\.4-IV2\) +7 \(3\.3-IV3\) +33 \(4\.4-IV2\)$/m)
  assert.match(levels, /^The features already have these levels\.$/m)
  site.assertFollowed(upgrade, (section) => section !== 'From an older release')
}

/** For a cluster of an earlier release. Needs h1 to h3. */
export async function followUpgradeWithStop(site, oldArchive, newArchive, oldVersion) {
  const { admin, application } = site
  await setUpOld(site, oldArchive, oldVersion)
  await prepare(site, newArchive)
  const pids = await site.onEach(mainPid)
  const refusal = await admin.fail('odradek deploy --yes --archive new/odradek-*.tar.gz')
  assert.match(refusal, /h1, h2, h3 run a release before 0\.8\.0.*commit cd42720a9.*--all-at-once[^]*Nothing was changed/)
  assert.deepEqual(await site.onEach(mainPid), pids)

  await application.stop()
  assert.deepEqual(await startsDuring(site, () => site.follow(upgrade, 'With a stop')), [1, 1, 1])
  await assertRelease(site, newRelease)
  await application.start()
  assert.match(await admin.fail('odradek deploy rollback --yes'), new RegExp(`Odradek ${oldVersion} is too old`))
  await admin.run('odradek deploy --save; odradek deploy --dry-run --exit-code; git init --quiet; git add cluster')
  assert.doesNotMatch(await admin.run('git diff --cached'), /PRIVATE KEY/)
  site.assertFollowed(upgrade, (section) => section === 'From an older release')
}
