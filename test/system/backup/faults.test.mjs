// @tier integration
// @always lost records
// @needs little-cpu
// @seconds 35
// Killed commands and damaged objects. Each test continues from the one before.
import assert from 'node:assert/strict'
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { startSteadyCluster } from '../../rig/steady-cluster.mjs'
import { clusterOptions, directoryLocation, patientCli, randomLines } from './setup.mjs'

let source, target
const location = directoryLocation()
const first = randomLines(1)
const second = randomLines(20)

before(async () => {
  source = await startSteadyCluster(clusterOptions({ nodes: 1 }))
  target = await startSteadyCluster(clusterOptions({ nodes: 1 }))
})
after(() => Promise.all([source?.stop(), target?.stop()]))

const read = async (topic) => (await patientCli(target).run(`consume ${topic} -e`)).stdout

const objectKeys = async () => (await location.keys()).filter((key) => key.endsWith('.batches'))

/** The keys of the objects with records, the oldest first. */
async function recordKeys() {
  const statOf = (key) => statSync(join(location.url, key))
  return (await objectKeys()).filter((key) => statOf(key).size > 100_000).sort((a, b) => statOf(a).mtimeMs - statOf(b).mtimeMs)
}

test('a killed backup leaves the earlier one whole, the next run completes, and prune removes the orphaned objects', async () => {
  const cli = patientCli(source)
  await cli.ok('topic create events')
  await cli.ok('produce events', { input: first })
  const { id } = await location.json('create', source)
  await cli.ok('produce events', { input: second })
  const earlier = await objectKeys()
  const added = async () => (await objectKeys()).filter((key) => !earlier.includes(key))
  // At this rate, the run stores its first object after 3 s, and cannot end before 19 s.
  await location.kill(async () => (await added()).length > 0, 'create', source, '--throttle', '1MB')
  const orphans = await added()
  const { backups, unfinished } = await location.json('list')
  assert.deepEqual(
    backups.map((it) => it.id),
    [id],
  )
  assert.equal(unfinished.length, 1)
  await location.json('restore', target, 'events', '--rename', 'events=earlier', '--yes')
  assert.ok((await read('earlier')) === first, 'the records differ')

  await location.json('create', source)
  await location.json('prune', undefined, '--keep-last', '1', '--yes')
  assert.equal((await location.json('list')).backups.length, 1)
  const remainingOrphans = async () => (await objectKeys()).filter((key) => orphans.includes(key))
  assert.equal((await remainingOrphans()).length, orphans.length, 'the run could still be alive')
  // `prune` deletes this marker itself once the run has been inactive for a day.
  rmSync(join(location.url, 'odradek-backup', 'backups', `${unfinished[0].id}.run`))
  await location.json('prune', undefined, '--keep-last', '1', '--yes')
  assert.deepEqual(await remainingOrphans(), [])
  await location.json('verify')
})

test('verify names a damaged or missing object, and a restore stops at it until it is repaired', async () => {
  const key = (await recordKeys()).at(-1)
  const path = join(location.url, key)
  const intact = readFileSync(path)
  const flipped = Buffer.from(intact)
  flipped[flipped.length >> 1] ^= 1
  for (const damage of [() => writeFileSync(path, flipped), () => rmSync(path)]) {
    damage()
    for (const { status, stdout, stderr } of [await location.run('verify'), await location.run('restore', target, '--yes')]) {
      assert.ok((stdout + stderr).includes(key), stdout + stderr)
      assert.equal(status, 1)
    }
    assert.notEqual((await patientCli(target).run('produce events', { input: 'too early\n' })).status, 0)
  }
  writeFileSync(path, intact)
  await location.json('restore', target, '--yes')
  assert.ok((await read('events')) === first + second, 'the records differ')
})

test('a killed restore continues, and overwrites no topic', async () => {
  const args = ['events', '--rename', 'events=copy', '--yes']
  const node = target.node(1)
  const segment = join(node.dataDir, 'data-1', 'copy-0', `${'0'.repeat(20)}.log`)
  // The paused broker keeps the restore from ending before the kill.
  const pauseAtFirstRecords = () => statSync(segment).size > 0 && (node.kill('SIGSTOP'), true)
  await location.kill(pauseAtFirstRecords, 'restore', target, ...args).finally(() => node.kill('SIGCONT'))
  await location.json('restore', target, ...args)
  await patientCli(target).ok('produce copy', { input: 'new\n' })
  assert.ok((await read('copy')) === `${first}${second}new\n`, 'the records differ')

  await patientCli(target).ok('topic create taken')
  const { status, stderr } = await location.run('restore', target, 'events', '--rename', 'events=taken', '--yes')
  assert.match(stderr, /never overwrites a topic: taken/)
  assert.equal(status, 1)
  assert.equal(await read('taken'), '')
})
