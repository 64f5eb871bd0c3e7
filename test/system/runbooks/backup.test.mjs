// @tier integration, full
// The commands of the backup guide. Each section builds on the backups of the earlier ones.
import assert from 'node:assert/strict'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDirectory } from '../../rig/cluster.mjs'
import { Deployment, shared } from './deployment.mjs'
import { runbook } from './runbook.mjs'

const kraft = shared(() => Deployment.start())
/** Only a super user may back up users. */
const withSuperUser = shared(() => Deployment.start({ properties: { 'super.users': 'User:ANONYMOUS' } }))
const full = { isFullTierOnly: true }
const cwd = temporaryDirectory('backups')
const options = { cwd, values: { '/mnt/backups/prod': 'prod' } }
const backUp = (book) => book.see('Back up').run('backup create', options)
const restore = (book, values) => book.run('backup restore', { cwd, values: { ...options.values, ...values }, add: ['-y'] })
const listed = async (book) => (await book.see('Back up').run('backup list', options)).match(/^\d{8}T\S+/gm)

runbook('Back up and restore', kraft, async ({ section }) => assert.deepEqual(section.commands, []), full)

runbook('Back up', kraft, async (book) => {
  await book.run('openssl', options)
  await book.run('chmod', options)
  const [id] = /\d{8}T\S+/.exec(await book.run('backup create', options))
  assert.equal(statSync(join(cwd, 'prod')).mode & 0o777, 0o700)
  assert.ok((await book.run('backup list', options)).includes(id))
})

runbook(
  'Schedule backups',
  kraft,
  async (book) => {
    for (const command of ['backup create', 'backup prune', 'backup verify']) await book.run(command, options)
    assert.equal((await listed(book)).length, 2)
  },
  full,
)

runbook('Verify backups', kraft, async (book) => assert.match(await book.run('backup verify', options), /Nothing is damaged/), full)

runbook(
  'Delete old backups',
  kraft,
  async (book) => {
    const before = await listed(book)
    await book.run('backup prune', { ...options, status: 64 })
    await book.run('backup prune', { ...options, add: ['-y'] })
    assert.deepEqual(await listed(book), before.slice(-1))
  },
  full,
)

runbook(
  'Restore a cluster',
  withSuperUser,
  async (book, deployment) => {
    await deployment.cli.ok('user create alice', { input: 'secret\n' })
    await backUp(book)
    const fresh = await Deployment.start({ nodes: 1 })
    try {
      await restore(book, { 'new1:9092': `127.0.0.1:${fresh.nodes[0].port}` })
      assert.deepEqual(await fresh.read('orders'), deployment.acknowledged[0])
      assert.match(await fresh.cli.ok('user list'), /alice/)
    } finally {
      await fresh.remove()
    }
  },
  full,
)

runbook(
  'Restore one topic',
  kraft,
  async (book, deployment) => {
    await backUp(book)
    await restore(book)
    assert.deepEqual(await deployment.read('orders-restored'), deployment.acknowledged[0])
  },
  full,
)

runbook(
  'Go back to before a mistake',
  kraft,
  async (book, deployment) => {
    await backUp(book)
    const [before, at] = [[...deployment.acknowledged[0]], new Date().toJSON()]
    await deployment.produce()
    await backUp(book)
    const [example] = /(?<=--at )\S+/.exec(book.quote('odradek backup restore'))
    await restore(book, { [example]: at })
    assert.deepEqual(await deployment.read('orders-before'), before)
  },
  full,
)
