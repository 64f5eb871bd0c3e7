// @tier full
// Failover and promotion with Apache Kafka as the source.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { startSite } from '../../rig/sites.mjs'
import { steadyGroups } from '../../rig/steady-cluster.mjs'
import { createTopics, quickTransactions } from '../../rig/transaction-scenario.mjs'
import { Application } from './application.mjs'
import { testSiteLoss } from './site-loss.mjs'

test('the loss of a Kafka cluster', { skip: without('java', 'python') }, (t) => testSiteLoss(t, { source: 'kafka' }))

test('a planned move from Kafka keeps every record and group offset', { skip: without('java') }, async (t) => {
  const options = { quorum: 'kraft', isSecured: false, properties: { ...quickTransactions, ...steadyGroups } }
  const application = new Application('java')
  t.after(() => application.kill())
  const east = await startSite('east', { ...options, kind: 'kafka' })
  t.after(() => east.stop())
  const west = await startSite('west', options)
  t.after(() => west.stop())
  const writeTo = async (site) => {
    application.connect(site)
    application.startLoad()
    await application.waitForProgress()
    await application.stopLoad()
    return application.acknowledged
  }

  await createTopics(east.cluster, ...Object.values(application.topics))
  await west.cli.ok(`mirror create east ${east.from} --topics java-.*`)
  const before = await writeTo(east)
  await application.consume(before.transactional.length * 3)
  await application.kill()

  await assert.rejects(west.cli.ok('mirror promote east --yes'), /--source-stopped/)
  await west.cli.ok('mirror promote east --source-stopped --yes')
  await west.cli.ok('mirror delete east --yes')

  const after = await writeTo(west)
  for (const kind of ['idempotent', 'transactional'])
    await application.waitForValues(kind, Array(3).fill([...before[kind], ...after[kind]]))
  await application.assertGroupResumes()
})
