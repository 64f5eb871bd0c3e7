// @tier full
// @needs npm-registry
// @seconds 60
// The operator's machine reaches only the sshd of a host, which runs release 0.5.0.
import assert from 'node:assert/strict'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { root } from '../../rig/peers.mjs'
import { releasedArchive } from '../../rig/released.mjs'
import { needsMachines, startMachines } from './machines.mjs'

test('ssh is enough to operate a cluster', { skip: needsMachines(), timeout: 600_000 }, async (t) => {
  const { machines, stop } = await startMachines(1)
  t.after(stop)
  const { admin, h1 } = machines
  const apply = 'odradek apply --yes --allow-downtime'
  copyFileSync(process.env.ODRADEK_RELEASED_ARCHIVE ?? releasedArchive('0.5.0'), join(admin.home, 'release.tar.gz'))
  await admin.run(`
    nft 'add table inet wall; add chain inet wall out { type filter hook output priority 0; }; add rule inet wall out oifname lan tcp dport != 22 reject'
    odradek() { node '${root}/dist/app/main.js' "$@"; }
    odradek init --hosts h1 --archive release.tar.gz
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
    const recover = 'odradek recover --from h1 --clients-ready --yes 2>&1'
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
