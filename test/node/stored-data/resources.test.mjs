// @tier integration
// @needs only-cpu
// @seconds 14
// This build starts on the disks and znodes of format versions 7 and 8, in the simulated cluster, and restores their backups. A resource
// file has created the queues that these tests use.
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { load } from '../../rig/build.mjs'
import { readArchive } from './archive.mjs'
import { connect } from './queues.mjs'
import { clusterName, errorText, fileDeps, reports, resourceSettings } from './resources.mjs'
import { startFromBackup, startOnDisks } from './stored-cluster.mjs'

const { describeQueue } = await load('admin/queues/describe-queue.js')
const { listJobs } = await load('admin/queues/list-jobs.js')
const { planResources } = await load('admin/resources/apply.js')
const { parseResources } = await load('admin/resources/file/parse.js')
const { alterConfigs, describeConfigs } = await load('network/client/configs.js')

/** The time that a due job may take to start. */
const lateMsMax = 5_000

for (const [format, quorum, source] of [
  [7, 'kraft', 'disks'],
  [7, 'zookeeper', 'disks'],
  [7, 'kraft', 'backup'],
  [8, 'kraft', 'disks'],
  [8, 'zookeeper', 'disks'],
  [8, 'kraft', 'backup'],
]) {
  describe(`the resources in the ${source} of a ${quorum} cluster of format version ${format}`, () => {
    const stored = readArchive(format, quorum)
    const errors = []
    const calls = []
    let world, admin, client
    const work = (queue) =>
      client.work(queue, ({ value, attempt, idempotencyKey }) => void calls.push({ job: String(value), attempt, idempotencyKey }))

    /** Resolves with the jobs that have started since the last call. */
    async function dueJobs() {
      await world.clock.advance(lateMsMax)
      return calls.splice(0)
    }

    before(async () => {
      const start = source === 'disks' ? startOnDisks : startFromBackup
      world = await start(stored, resourceSettings, { quorum, onLine: (line) => line.level === 'error' && errors.push(line) })
      admin = world.admin()
      client = await connect(load, world)
    })

    // The upgrade notes ask for this edit. No release has exported the line.
    const applied = stored.resourceFile.replace('    jobDelays: false\n', '')
    // So do they for this one: release 0.7.0 exported its controller's default.
    const exported = stored.exportedFile.replace(/^ {4}min\.insync\.replicas: "?1"?\n/m, '')
    for (const [origin, text] of Object.entries({ applied, exported }))
      test(`do not differ from the file that the release ${origin}`, async () => {
        const { steps, drift } = await world.run(planResources(admin, parseResources(text, fileDeps)))
        assert.deepEqual([...steps.map(({ action, kind, name, details }) => ({ action, kind, name, details })), ...drift], [])
      })

    // A backup holds neither the cluster's name, nor a queue's outcomes, nor the use of a rate limit.
    if (source === 'disks') {
      test("have the cluster's name, and the queue's outcomes", async () => {
        const [{ configs }] = await world.run(describeConfigs(admin, [{ type: 'broker', name: '' }]))
        assert.equal(configs.find((it) => it.name === 'odradek.cluster.name').value, clusterName)
        const { completed, failed } = await world.run(describeQueue(admin, 'emails'))
        assert.deepEqual({ completed, failed }, { completed: 1, failed: 2 })
      })

      test('the deliveries before the upgrade count towards the rate limit', async () => {
        work('reports')
        assert.deepEqual(await dueJobs(), [])
        const changes = [{ name: 'odradek.share.rate.limit', operation: 'set', value: '3/1d' }]
        await world.run(alterConfigs(admin, [{ type: 'group', name: 'reports', changes }]))
        assert.deepEqual(
          (await dueJobs()).map((it) => it.job),
          [reports[2]],
        )
      })
    }

    test('the retrying job has its error, and runs only after its back-off', async () => {
      const { jobs } = await world.run(listJobs(admin, 'emails', { state: 'retrying' }))
      assert.deepEqual(
        jobs.map(({ attempts, error }) => ({ attempts, error })),
        [{ attempts: 2, error: errorText }],
      )
      assert.ok(jobs[0].dueAt >= stored.failing.dueAt)
      work('emails')
      assert.deepEqual(await dueJobs(), [], 'the stored request of retry-now has ended a later back-off')
      // Setting the brokers' clocks costs less than simulating the wait.
      for (const { clock } of world.nodes.values()) clock.wallShiftMs = jobs[0].dueAt - world.clock.wall()
      assert.deepEqual(await dueJobs(), [{ job: 'failing', attempt: 3, idempotencyKey: stored.failing.idempotencyKey }])
    })

    test('a pending timer topic is created for the first delayed job', async () => {
      const isPending = async () => (await world.run(describeQueue(admin, 'reports'))).isTimerTopicPending
      assert.equal(await isPending(), true)
      await world.run(client.send('reports', [{ value: 'delayed', delay: 60_000 }]))
      assert.equal(await isPending(), false)
    })

    test('no node has logged an error', () => assert.deepEqual(errors, []))
  })
}
