// @tier integration, full
// @always upgrades
// @needs npm-registry
// @seconds 170
// Follows "Deploy from git" in docs/operations/deploy.md on a cluster that release 0.8.0 set up. The operator's machine reaches only the
// sshd of the jump host h4, on which an application writes and reads. The integration tier ends after the revert.
import assert from 'node:assert/strict'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { root } from '../../rig/peers.mjs'
import { until } from '../../rig/processes.mjs'
import { releasedArchive, releases, withoutHistory } from '../../rig/released.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { needsMachines, startMachines } from './machines.mjs'
import { assertRelease, assertRetention, mainPid, startsDuring } from './production-checks.mjs'
import { currentArchive, linesOf, pages, sections, Site, stepsOf, timeoutMs } from './production-site.mjs'

const { deploy, upgrade } = pages
const sampleOf = (heading, language) => stepsOf(deploy).find((it) => it.heading === heading && it.language === language).code
const [oldRelease, newRelease] = ['odradek-*/', 'new/odradek-*/']
const hosts = ['h1', 'h2', 'h3']
const skip = needsMachines() ?? withoutHistory(releases['0.8.0'])
const jobScript = `unset ODRADEK_SSH; export TMPDIR=~\n${sampleOf('Set up the job', 'sh')}`

async function setUpOldCluster(site) {
  const { home } = site.rig.machines.admin
  await site.shrinkOffsetsTopic()
  await site.upload(releasedArchive('0.8.0'))
  await site.follow(deploy, 'Get the release')
  await site.follow(deploy, 'Set up the cluster')
  await site.on('h4').run(`ln -s '${home}/billing.properties'; PATH=$(echo '${home}'/${oldRelease}bin):$PATH`)
  await site.addApplication()
  await site.upload(currentArchive(), 'new')
  await site.follow(upgrade, '1. Prepare')
}

async function moveBehindJumpHost(site) {
  const { admin } = site
  await admin.run(`
    unset ODRADEK_COMMAND_CONFIG
    sed -i 's/ h4$/& bastion/' /etc/hosts
    nft 'add table inet wall; add chain inet wall out { type filter hook output priority 0; }'
    nft add rule inet wall out ip daddr bastion tcp dport 22 accept
    nft add rule inet wall out oifname lan reject`)
  assert.match(await admin.fail('ssh h1 true'), /Connection refused/)
  await admin.run('mkdir -p .ssh; cat > .ssh/config; chmod 600 .ssh/config', sampleOf('Reach the hosts', 'ini'))
  await site.follow(deploy, 'Reach the hosts')
}

async function createRepository(site) {
  const { admin } = site
  await admin.run(`
    REPOSITORY=$PWD/origin.git
    git init --bare $REPOSITORY; git init; git remote add origin $REPOSITORY
    git config user.name operator; git config user.email operator@example.com; git config push.default current`)
  await site.follow(deploy, 'Put the directory into git')
  assert.equal(await admin.run('git ls-files'), sampleOf('Put the directory into git', 'text'))
}

/** The job must leave its clone as it is. */
function runJob(site) {
  site.followed.add(`${deploy}#Set up the job`)
  return site.admin.run(`(${jobScript}\ngit status --short --ignored | diff /dev/null -)`)
}

/** Kills the job once its second node, which it has put into maintenance, has stopped. */
async function cancelJob(site) {
  const { admin } = site
  const pids = await site.onEach(mainPid)
  const job = admin.start(`odradek() { echo $$ > ~/job.pid; exec env odradek "$@"; }\n${jobScript}`)
  const restarted = () => job.output.match(/^h\d(?=: restarting)/gm) ?? []
  const hasStopped = async (host) => host !== undefined && (await site.on(host).run(mainPid)).trim() !== pids[hosts.indexOf(host)]
  await until('the second node stops', () => job.child.exitCode !== null || hasStopped(restarted()[1]), { timeoutMs, everyMs: 200 })
  assert.equal(job.child.exitCode, null, job.output)
  await admin.run('kill -KILL $(cat job.pid)')
  await job.status
  const remaining = hosts.filter((it) => !restarted().includes(it))
  assert.equal(remaining.length, 1, job.output)
  await assertRelease(site, oldRelease, remaining)
  await assertRelease(site, newRelease, restarted().slice(0, 1))
}

async function followChecks(site) {
  const report = (await site.follow(deploy, 'Check without changing')) + (await site.admin.run('odradek deploy history'))
  assert.deepEqual(report.match(/(?<=^ {2})[\w.]+(?=: )/gm), ['release', 'release', 'log.retention.hours'], report)
  assert.doesNotMatch(report, /unfinished/)
  site.assertFollowed(deploy, (section) => section === sections.git)
}

/** The checks and the job refuse bad commits, and a secret setting reaches the job through the hosts. */
async function tryOtherCommits(site) {
  const { admin } = site
  const commit = (edit) => admin.run(`sed -i '${edit}' cluster/admin/cluster.json; git commit -am edit; git push`)
  const revert = () => admin.run('git revert --no-edit HEAD; git push')
  await commit('s/retention.hours/retention.hour/')
  for (const command of ['odradek deploy --save --dry-run', jobScript])
    assert.match(await admin.fail(command), /cluster\.json:\d+.*log\.retention\.hours/)
  await revert()
  await commit('s/retention.hours": "720"/retention.ms": "1000"/')
  assert.match(await admin.run('odradek deploy --dry-run --exit-code || echo status $?'), /^status 2$/m)
  assert.match(await admin.fail(jobScript), /--allow-loss/)
  await revert()
  await admin.run(`
    odradek tls renew
    odradek deploy --yes --set plugin.password=a-secret-setting
    git commit -am secret; git push`)
  assert.match(await runJob(site), /Nothing to change/)
}

test('jobs apply a setting, an upgrade and a revert from git, through a jump host', { skip, timeout: 1_200_000 }, async (t) => {
  const site = new Site(t, await startMachines(4), 'h4')
  const { admin } = site
  const startsOf = (heading, afterBlock = () => runJob(site)) => startsDuring(site, () => site.follow(deploy, heading, { afterBlock }))
  await setUpOldCluster(site)
  await moveBehindJumpHost(site)
  await createRepository(site)
  if (runsAllVariants) assert.match(await runJob(site), /Nothing to change/)

  assert.deepEqual(await startsOf('Commit a setting'), [0, 0, 0])
  await assertRetention(site, [1])

  assert.deepEqual(await startsOf('Commit an upgrade', () => cancelJob(site).then(() => runJob(site))), [1, 1, 1])
  await assertRelease(site, newRelease)
  assert.doesNotMatch(await admin.run('odradek health'), /maintenance/i)

  assert.deepEqual(await startsOf('Revert a commit'), [1, 1, 1])
  await assertRelease(site, oldRelease)
  await assertRetention(site, [2])

  if (runsAllVariants) await followChecks(site)
  if (runsAllVariants) await site.step('Other commits', () => tryOtherCommits(site))

  const history = await admin.run('git log --patch')
  const secrets = linesOf(await admin.run("cat cluster/admin/password; echo; grep -oE '[A-Za-z0-9+/]{30,}' cluster/admin/secrets.json"))
  for (const secret of ['PRIVATE KEY', 'a-secret-setting', ...secrets]) assert.ok(!history.includes(secret), `git has ${secret}`)
  await site.assertStoredOnce()
})

if (runsAllVariants)
  test('ssh is also enough for a host of release 0.8.0', { skip, timeout: 600_000 }, async (t) => {
    const { machines, stop } = await startMachines(1)
    t.after(stop)
    const { admin, h1 } = machines
    const apply = 'odradek deploy --yes --allow-downtime'
    copyFileSync(releasedArchive('0.8.0'), join(admin.home, 'release.tar.gz'))
    await admin.run(`
    nft 'add table inet wall; add chain inet wall out { type filter hook output priority 0; }; add rule inet wall out oifname lan tcp dport != 22 reject'
    odradek() { node '${root}/dist/app/main.js' "$@"; }
    odradek deploy init --hosts h1 --archive release.tar.gz
    ${apply}`)

    await t.test('commands log in as the node, or with a client file', async () => {
      const asAdmin = '--command-config cluster/admin/client.properties'
      assert.match(await admin.run(`odradek health ${asAdmin} 2>&1 || true`), /Cannot reach/)
      assert.match(await admin.run('odradek health --ssh h1'), /is healthy/)
      await admin.run(`
      export ODRADEK_SSH=h1
      odradek topic create orders --partitions 1
      echo first | odradek produce orders
      echo a-long-password | odradek user create billing --client-file billing.properties ${asAdmin}`)
      const consume = 'odradek consume orders --from start --max-records 1'
      assert.match(await admin.run(`${consume} ${asAdmin}`), /first/)
      assert.match(await admin.run(`${consume} --command-config billing.properties 2>&1 || true`), /authoriz/i)
    })

    await t.test('recover replaces the CA and the password', async () => {
      const recover = 'odradek recover directory --from h1 --clients-ready --yes 2>&1'
      assert.match(await admin.run(`rm -r cluster; ${recover}`), /has a new password[^]*Recovered/)
      assert.doesNotMatch(await admin.run(recover), /has a new password/)
    })

    await t.test('a roll and a renewal need no password', async () => {
      await admin.run(`
      rm cluster/admin/client.properties cluster/admin/password
      ${apply} --set num.partitions=4
      odradek tls renew
      ${apply}
      odradek tls status --wait 60s`)
      assert.match(await h1.run('cat /etc/odradek/server.properties'), /^num.partitions=4$/m)
      assert.equal(h1.log().match(/Started, invocation/g).length, 2)
    })
  })
