// @tier integration, full
// @needs npm-registry
// @seconds 100
// Follows the recovery sections of docs/operations/deploy.md with a real sshd, on hosts that release 0.8.0 installed.
// ODRADEK_RELEASED_ARCHIVE names an archive of that release that is already built.
import assert from 'node:assert/strict'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createAuthority, authorityText, issueCertificate } from '../../../dist/cli/deploy/authority.js'
import { blocksOf } from '../../rig/doc-samples.mjs'
import { root } from '../../rig/peers.mjs'
import { releasedArchive } from '../../rig/released.mjs'
import { needsMachines, startMachines } from './machines.mjs'

const commandsOf = (heading) =>
  blocksOf('docs/operations/deploy.md')
    .filter((it) => it.heading === heading)
    .map((it) => it.code.replace('odradek recover directory', '$& --yes'))

test(
  'a cluster survives the expiry of its CA, and the loss of its directory and a host',
  { skip: needsMachines(), timeout: 600_000 },
  async (t) => {
    const { machines, stop, destroy } = await startMachines(3)
    t.after(stop)
    const { admin } = machines
    const read = (path) => readFileSync(join(admin.home, path), 'utf8')
    copyFileSync(process.env.ODRADEK_RELEASED_ARCHIVE ?? releasedArchive('0.8.0'), join(admin.home, 'release.tar.gz'))
    await admin.run(`
    tar -xzf release.tar.gz
    odradek-0.8.0/bin/odradek deploy init --hosts h1,h2,h3 --archive release.tar.gz --set log.retention.hours=-1
    echo num.partitions=7 >> cluster/h2/server.properties
    for h in h1 h2 h3; do scp -r cluster/$h $h: && ssh $h sudo $h/install; done
    odradek() { node '${root}/dist/app/main.js' "$@"; }
    export ODRADEK_COMMAND_CONFIG=$PWD/cluster/admin/client.properties
    odradek health --wait
    odradek topic create orders --partitions 1
    echo first | odradek produce orders
    echo a-long-password | odradek user create billing
    odradek acl create --allow-principal User:billing --producer --topic orders`)

    await t.test('an expired CA is replaced while all nodes are down', async () => {
      const { clusterId, nodes } = JSON.parse(read('cluster/admin/cluster.json'))
      const issuedAt = Date.UTC(2001, 0)
      const ca = createAuthority(clusterId, issuedAt)
      writeFileSync(join(admin.home, 'cluster/admin/ca.key'), authorityText(ca))
      await Promise.all(nodes.map((it) => machines[it.host].run('systemctl stop odradek')))
      for (const node of nodes) {
        const directory = join(machines[node.host].root, 'etc/odradek')
        writeFileSync(join(directory, 'ca.pem'), ca.chain[0].toString())
        writeFileSync(join(directory, 'node.pem'), issueCertificate(ca, clusterId, node, 'node', issuedAt))
      }
      const password = read('cluster/admin/password')
      assert.match(await admin.run(commandsOf('Replace an expired CA')[0]), /is healthy/)
      assert.equal(read('cluster/admin/password'), password)
    })

    await t.test('a lost directory is rebuilt without a dead host, and clients keep working', async () => {
      const [rebuild, finish] = commandsOf('Rebuild a lost directory')
      const giveClientTheCa = () =>
        writeFileSync(
          join(admin.home, 'billing.properties'),
          read('cluster/admin/client.properties').replace(/username=.*/, 'username="billing" password="a-long-password";'),
        )
      const produce = (value) => admin.run(`echo ${value} | odradek produce orders --command-config billing.properties`)
      giveClientTheCa()
      await destroy('h3')
      // Until its ARP entry expires, ssh would wait 20 s for the dead host.
      await admin.run('ip neighbour flush dev lan')
      assert.match(await admin.run(`rm -r cluster\n${rebuild}`), /not finished[^]*Node 3 on h3 was left out/)
      // From now on, a connection to the dead host fails at once, with the error that ARP gives after 3 s.
      for (const it of [admin, machines.h1, machines.h2]) await it.run("ip route add unreachable $(sed -n 's/ h3$//p' /etc/hosts)")
      await produce('second')
      giveClientTheCa()
      assert.match(await admin.run(finish), /Recovered cluster/)
      await produce('third')
      assert.match(await admin.run('odradek consume orders --from start --max-records 3'), /first[^]*second[^]*third/)
      assert.equal(JSON.parse(read('cluster/admin/cluster.json')).settings['log.retention.hours'], '-1')
      assert.match(read('cluster/h2/server.properties'), /^num\.partitions=7$/m)
      assert.doesNotMatch(await admin.run('odradek deploy --dry-run --host h1 --host h2'), /restart/i)
    })

    await t.test('an uninstall refuses one member, and then removes the whole cluster for good', async () => {
      const uninstall = `odradek deploy uninstall --yes --skip h3 --ssh-option ConnectTimeout=3 --cluster-id=${JSON.parse(read('cluster/admin/cluster.json')).clusterId}`
      assert.match(await admin.shell.fail(`${uninstall} --host h2`), /node 2 is a member/)
      assert.match(await admin.run(uninstall), /delete topic orders/)
      await machines.h1.run('test $(systemctl is-active odradek) = inactive && test ! -L /usr/local/bin/odradek && rmdir /var/lib/odradek')
      assert.match(await admin.shell.fail('odradek deploy --yes --ssh-option ConnectTimeout=3'), /h1: This node was uninstalled here/)
    })
  },
)
