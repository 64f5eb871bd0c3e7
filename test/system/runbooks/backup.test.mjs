// @tier integration, full
// @always stored data
// @seconds 15
// The commands of the backup guide. Each section builds on the backups of the earlier ones.
import assert from 'node:assert/strict'
import { existsSync, renameSync, statSync } from 'node:fs'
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
const backUp = (book, values, status) => book.see('Back up').run('backup create', { cwd, values: { ...options.values, ...values }, status })
const restore = (book, values) => book.run('backup restore', { cwd, values: { ...options.values, ...values }, add: ['-y'] })
const listed = async (book) => (await book.see('Back up').run('backup list', options)).match(/^\d{8}T\S+/gm)

const hasNoCommands = async ({ section }) => assert.deepEqual(section.commands, [])

runbook('Back up and restore', kraft, hasNoCommands, full)

runbook('Back up', kraft, async (book) => {
  await book.run('openssl', options)
  await book.run('chmod', options)
  const created = await book.run('backup create', options)
  assert.match(created, /It is encrypted/)
  const [id] = /\d{8}T\S+/.exec(created)
  assert.equal(statSync(join(cwd, 'prod')).mode & 0o777, 0o700)
  assert.match(await book.run('backup list', options), new RegExp(`ENCRYPTED\\n${id} .* yes$`, 'm'))
  assert.match(await book.see('Schedule backups').run('health'), new RegExp(`^Backup +${id} in file:.*prod is `, 'm'))
  // A failed mount leaves an empty mount point.
  renameSync(join(cwd, 'prod'), join(cwd, 'unmounted'))
  await backUp(book, {}, 1)
  assert.ok(!existsSync(join(cwd, 'prod')))
  renameSync(join(cwd, 'unmounted'), join(cwd, 'prod'))
})

runbook(
  'Schedule backups',
  kraft,
  async (book) => {
    for (const command of ['backup create', 'backup prune', 'backup verify']) await book.run(command, options)
    assert.equal((await listed(book)).length, 2)
    assert.equal(JSON.parse(await book.run('health', { add: ['-o', 'json'] })).backups[0].maxAgeMs, 3 * 3_600_000)
    renameSync(join(cwd, 'prod'), join(cwd, 'replaced'))
    await book.run('backup create', { ...options, add: ['--new-location'] })
    await backUp(book)
    await book.run('backup forget', options)
    assert.doesNotMatch(await book.run('health'), /^Backup/m)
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
    const location = { '/mnt/backups/prod': 'lost' }
    await backUp(book, location)
    const fresh = await Deployment.start({ nodes: 1 })
    try {
      const address = `127.0.0.1:${fresh.nodes[0].port}`
      // The timer meets the empty cluster.
      await backUp(book, { ...location, 'h1:9092': address }, 3)
      assert.doesNotMatch(await fresh.cli.ok('health'), /^Backup/m)
      await restore(book, { ...location, 'new1:9092': address })
      assert.deepEqual(await fresh.read('orders'), deployment.acknowledged[0])
      assert.match(await fresh.cli.ok('user list'), /alice/)
    } finally {
      await fresh.remove()
    }
  },
  full,
)

/** `kraft` is a new cluster from here on, whose backups would count as worse in the first location. */
const later = { '/mnt/backups/prod': 'later' }

runbook(
  'Restore one topic',
  kraft,
  async (book, deployment) => {
    await backUp(book, later)
    await restore(book, later)
    assert.deepEqual(await deployment.read('orders-restored'), deployment.acknowledged[0])
  },
  full,
)

runbook(
  'Restore a recreated topic',
  kraft,
  async (book, deployment) => {
    const createAndBackUp = async (input) => {
      await deployment.cli.ok('topic create payments --partitions 1')
      await deployment.cli.ok('produce payments', { input })
      await backUp(book, later)
    }
    await createAndBackUp('lost\n')
    await deployment.cli.ok('topic delete payments --yes')
    await createAndBackUp('new\n')
    const [header, oldest] = (await book.run('backup list', { cwd, values: later })).split('\n').map((line) => line.split(/ {2,}/))
    await restore(book, { ...later, '<backup id>': oldest[header.indexOf(book.quote('LAST-BACKUP'))] })
    assert.deepEqual(await deployment.read('payments-restored'), ['lost'])
  },
  full,
)

runbook(
  'Go back to before a mistake',
  kraft,
  async (book, deployment) => {
    await backUp(book, later)
    const [before, at] = [[...deployment.acknowledged[0]], new Date().toJSON()]
    await deployment.produce()
    await backUp(book, later)
    const [example] = /(?<=--at )\S+/.exec(book.quote('odradek backup restore'))
    await restore(book, { ...later, [example]: at })
    assert.deepEqual(await deployment.read('orders-before'), before)
  },
  full,
)

runbook('Protect backups', kraft, hasNoCommands, full)
runbook('Troubleshoot a restore', kraft, hasNoCommands, full)
runbook('Output for scripts', kraft, hasNoCommands, full)
runbook('Limits of backups', kraft, hasNoCommands, full)
