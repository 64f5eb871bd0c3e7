// "odradek deploy uninstall" on hosts that are scratch directories.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { describe, test } from 'node:test'
import { installHosts, segment } from './scratch-hosts.mjs'

describe('uninstall', { skip: process.platform !== 'linux' }, () => {
  test('a set-up with a mistyped host is removed without its directory, and only a new cluster can follow', async (t) => {
    const { run, path, create, installHost, assertKept, assertErased } = await installHosts(t, ['h1', 'h2', 'typo'])
    await assertKept(/typo: No route.*--skip[^]*status 1/)
    const flags = { cluster: path('gone'), host: ['h1', 'h2'] }
    await assertKept(/pass --yes[^]*status 64/, { ...flags, yes: false })
    await assertKept(/Not confirmed/, flags, { onQuestion: () => 'n' })
    assert.match(await run(flags), /never joined a quorum[^]*status 0/)
    for (const host of flags.host) assertErased(host)
    await assertKept(/No node is installed.\nstatus 0/, flags)
    await assert.rejects(installHost('h1'), /was uninstalled here/)
    await create('corrected', ['h1', 'h2', 'h3'])
  })

  test('a cluster that has started needs its id, and all its nodes must stop', async (t) => {
    const { clusterId, run, use, assertKept, assertErased } = await installHosts(t)
    assert.match(await run({}, { onQuestion: () => (use(), 'y') }), /--cluster-id[^]*status 1/)
    await assertKept(/delete topic orders: 1 log, 7 B[^]*status 0/, { dryRun: true })
    await assertKept(/--cluster-id[^]*status 1/)
    await assertKept(/names other settings/, { clusterId }, { state: { hasUnit: true, startCommand: { usesSettings: false } } })
    await assertKept(/not to other/, { clusterId: 'other' })
    await assertKept(/No data was deleted/, { clusterId }, { disable: (host) => assert.notEqual(host, 'h3') })
    await assertKept(/--skip cannot name it/, { clusterId, skip: ['h3'] })
    assert.match(await run({ clusterId, skip: ['h3'] }, { down: ['h3'] }), /status 0/)
    assertErased('h1')
  })

  test('with --allow-loss, the logs of any other topic stop it, also if they appear after the plan', async (t) => {
    const { clusterId, run, use, write, files, assertKept, assertErased } = await installHosts(t)
    use()
    const naming = (...allowLoss) => ({ clusterId, allowLoss })
    const create = (topic) => write(`h2/data/${topic}-0/${segment}`, 'records')
    await assertKept(/--allow-loss=orders to the real run[^]*status 0/, { ...naming('scratch'), dryRun: true })
    await assertKept(/not name: orders\. .*--allow-loss=orders .*Nothing was changed[^]*status 1/, naming('scratch'))
    assert.match(await run(naming('orders'), { onQuestion: () => (create('late'), 'y') }), /not name: late\..*Nothing was changed/)
    assert.match(await run(naming('orders', 'late'), { disable: () => create('later') }), /not name: later\..*No data was deleted/)
    assert.match(files('h1').join(), /orders-0/)
    assert.match(await run(naming('orders', 'late', 'later')), /status 0/)
    assertErased('h2')
  })

  test('a node that seems new needs the cluster id if it has a log or an unmounted disk', async (t) => {
    const { path, write, assertKept } = await installHosts(t)
    write(`h1/data/orders-0/${segment}`, 'records')
    fs.appendFileSync(path('h2/etc/odradek/server.properties'), `log.dirs=${path('h2/data')},${path('h2/unmounted')}`)
    for (const host of ['h1', 'h2']) await assertKept(/--cluster-id[^]*status 1/, { host: [host] })
  })

  test('one node goes only if the cluster shows that it is no member', async (t) => {
    const { clusterId, nodes, path, run, use, files, assertKept, assertErased } = await installHosts(t)
    use()
    const flags = { clusterId, cluster: path('gone'), host: ['h3'] }
    const withThird = (member) => ({ members: [...nodes.slice(0, 2), member] })
    await assertKept(/node 3 is a member[^]*including h1, h2/, flags, { members: nodes })
    await assertKept(/does not respond/, flags)
    await assertKept(/may continue on h1/, flags, { down: ['h1', 'h2'] })
    await assertKept(/is a member/, flags, withThird({ id: 1003, host: 'h3', directoryId: null }))
    await assertKept(/is a member/, flags, withThird({ ...nodes[2], host: 'alias' }))
    await assertKept(/is a member/, flags, { ...withThird({ id: 3, host: 'alias', directoryId: null }), state: { process: { id: '1' } } })
    await assertKept(/may continue on h4/, { clusterId }, { members: [...nodes, { id: 4, host: 'h4' }], down: ['h4'] })
    const replaced = withThird({ id: 3, host: 'h7', directoryId: 'replacement' })
    await assertKept(/h3 may have the last copy of 1 partition \(orders-0\)/, flags, { ...replaced, offline: ['orders-0', 'orders-1'] })
    await assertKept(/no longer responds/, flags, { ...replaced, offline: null })
    const before = files('h1')
    assert.match(await run(flags, { ...replaced, offline: ['orders-1'] }), /status 0/)
    assertErased('h3')
    assert.deepEqual(files('h1'), before)
  })

  test("the operator's files, other nodes' data and a directory in use stay", async (t) => {
    const { clusterId, path, write, run, assertKept } = await installHosts(t, ['h1'])
    const others = [
      'data/notes-1',
      'data/disk-2/meta.properties',
      'other/a-0/x',
      'second/a-0/x',
      'etc/odradek/my.pem',
      'opt/odradek/my/x',
      'usr/local/bin/odradek',
    ]
    for (const name of others) write(`h1/${name}`)
    write('h1/other/meta.properties', 'cluster.id=other\nnode.id=1')
    write('h1/second/meta.properties', `cluster.id=${clusterId}\nnode.id=2`)
    fs.symlinkSync(path('h1/other/a-0'), path('h1/data/a-0'))
    fs.appendFileSync(
      path('h1/etc/odradek/server.properties'),
      `log.dirs=${['data', 'other', 'second', 'unmounted'].map((it) => path('h1', it)).join()}`,
    )
    const lock = fs.openSync(path('h1/data/.lock'), 'w')
    await assertKept(new RegExp(`Process ${process.pid} still uses`), { clusterId })
    fs.closeSync(lock)
    assert.match(await run({ clusterId }), /keep \S+unmounted[^]*Kept .*notes-1.*my\.pem.*\nstatus 0/)
    for (const name of others) assert.ok(fs.existsSync(path('h1', name)), name)
    write('h1/etc/odradek/server.properties', 'node.id=1')
    await assertKept(/by hand[^]*status 1/)
  })

  test('a run that fails after each deletion finishes, and never leaves a part of the data usable', async (t) => {
    const { clusterId, path, write, use, run, files, installHost, assertErased } = await installHosts(t, ['h1'])
    use()
    write('h1/data/node.1001/meta.properties', `cluster.id=${clusterId}\nnode.id=1001`)
    for (const name of ['node.1001/a-0', 'a.b-0.12ab-delete', 'a.b-1-stray']) write(`h1/data/${name}/${segment}`)
    write('h1/opt/odradek/odradek-1/.staged')
    write('h1/etc/odradek/apply/started.json', '{}')
    for (const name of ['unlinkSync', 'rmdirSync']) {
      const remove = fs[name]
      t.mock.method(fs, name, (file) => {
        remove(file)
        throw new Error('Power loss')
      })
    }
    syncBuiltinESMExports()
    try {
      assert.match(await run({ clusterId }), /Power loss/)
      await assert.rejects(installHost('h1'), /was uninstalled here/)
      while (/Power loss/.test(await run())) assert.doesNotMatch(files('h1').join(), /meta\.properties/)
    } finally {
      t.mock.restoreAll()
      syncBuiltinESMExports()
    }
    assertErased('h1')
    assert.deepEqual(fs.readdirSync(path('h1/data')), [])
  })
})
