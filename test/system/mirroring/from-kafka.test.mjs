// @tier integration, full
// @always lost records
// @seconds 80
// Failover and promotion with Apache Kafka as the source.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { createTopics } from '../../rig/transaction-scenario.mjs'
import { Application } from './application.mjs'
import { startSites, testSiteLoss } from './site-loss.mjs'

test('a Kafka cluster as the source', { skip: without('java', 'python') }, async (t) => {
  const sites = await startSites(t, { source: 'kafka' })
  await t.test('a planned move keeps every record and group offset', (step) => testPlannedMove(step, sites))
  await testSiteLoss(t, sites)
})

/** @param {import('node:test').TestContext} t @param {import('../../rig/sites.mjs').Site[]} sites */
async function testPlannedMove(t, [east, west]) {
  const application = new Application('java', 'moved')
  t.after(() => application.kill())
  const writeTo = async (site) => {
    application.connect(site)
    application.startLoad()
    await application.waitForProgress()
    await application.stopLoad()
    return application.acknowledged
  }

  await createTopics(east.cluster, ...Object.values(application.topics))
  await west.cli.ok(`mirror create east ${east.from} --topics moved-.*`)
  const before = await writeTo(east)
  await application.consume(before.transactional.length * 3)
  await application.kill()

  await assert.rejects(west.cli.ok('mirror promote east --redirect --yes'), /Kafka.*redirect|redirect.*Kafka/)
  await assert.rejects(west.cli.ok('mirror promote east --yes'), /--source-stopped/)
  await west.cli.ok('mirror promote east --source-stopped --yes')
  await west.cli.ok('mirror delete east --yes')

  const after = await writeTo(west)
  for (const kind of ['idempotent', 'transactional'])
    await application.waitForValues(kind, Array(3).fill([...before[kind], ...after[kind]]))
  await application.assertGroupResumes()
}
