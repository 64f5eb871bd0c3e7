// @tier integration, full
// @seconds 50
// Runs the image in the set-ups that public projects wrote for other Kafka images. Only the image differs.
// Each is started, restarted and recreated, and also started on the volumes of its original image.
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { until } from '../../rig/processes.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { Application } from './compose-application.mjs'
import { ComposeProject, withoutContainers } from './compose-project.mjs'
import { kafkaImage, odradekImage } from './image-layers.mjs'
import { refusedSetups, workingSetups } from './public-setups.mjs'

/** @typedef {import('./public-setups.mjs').Setup} Setup */

/** @type {import('./image-layers.mjs').Image} */
let image

/** @param {import('node:test').TestContext} t @param {Setup} setup */
async function openProject(t, { services, zookeeper }) {
  const project = await ComposeProject.open(t, [...services.map((it) => it.name), ...(zookeeper === undefined ? [] : [zookeeper])])
  if (zookeeper !== undefined) await project.startZooKeeper(zookeeper)
  return project
}

/** Starts the set-up on an empty cluster, and uses it. @param {ComposeProject} project @param {Setup} setup */
async function startAndUse(project, { services, bootstrap = '', brokers = services.length, lacksTransactions }, first = image) {
  await project.up(first, services)
  const application = new Application(project, bootstrap)
  await application.createTopic(brokers)
  await application.write('consumed', { inTransaction: !lacksTransactions })
  await application.consume()
  await application.write('waiting')
  return application
}

/** @param {ComposeProject} project @param {Setup} setup */
async function checkWorks(project, setup) {
  const application = await startAndUse(project, setup)
  await project.restart()
  await application.write('restarted', { inTransaction: !setup.lacksTransactions })
  if (setup.discardsData) {
    await application.expectNothingLost()
    await startAndUse(project, setup)
    return
  }
  await project.up(image, setup.services)
  await application.write('new', { inTransaction: !setup.lacksTransactions })
  await application.expectNothingLost()
}

/**
 * Whether the original image leaves data that ours can use. cp-kafka always stores in a volume, which Compose passes to the next container.
 * A cluster with ZooKeeper needs a conversion first.
 * @param {string} original @param {Setup} setup
 */
function leavesVolume(original, { zookeeper, discardsData, services }) {
  const hasVolume = original === 'confluentinc/cp-kafka' || services.some((it) => it.volumes ?? it.binds)
  return hasVolume && zookeeper === undefined && !discardsData
}

/** Real Kafka writes the volumes first. @param {ComposeProject} project @param {Setup} setup @param {boolean} isBitnami */
async function checkTakesOver(project, setup, isBitnami) {
  // Bitnami's image prefers a volume's cluster id to its variable, so the volume may have another one.
  const earlierId = isBitnami ? { KAFKA_KRAFT_CLUSTER_ID: 'YW4tZWFybGllci1jbHVzdA' } : {}
  const before = setup.services.map((it) => ({ ...it, health: undefined, variables: { ...it.variables, ...earlierId } }))
  const application = await startAndUse(project, { ...setup, services: before }, kafkaImage(isBitnami ? 'bitnami' : 'cp-kafka'))
  // The manual asks for Bitnami's user.
  await project.up(image, isBitnami ? setup.services.map((it) => ({ user: '1001', ...it })) : setup.services)
  await application.write('new', { inTransaction: !setup.lacksTransactions })
  await application.expectNothingLost()
}

/** @param {ComposeProject} project @param {Setup} setup */
async function checkRefused(project, { services, refusal }) {
  for (const service of services) {
    const container = project.start(image, service)
    await until('the container exits', () => container.status, { timeoutMs: 60_000 })
    assert.equal(container.status, refusal?.status)
    const lines = container.output.split('\n').filter((it) => it !== '' && !it.includes('] WARN '))
    assert.equal(lines.length, 1)
    assert.match(lines[0] ?? '', refusal?.message ?? /^$/)
  }
}

// The set-ups mostly wait, for elections and for the first rebalance.
describe('set-ups for other images', { skip: withoutContainers('zookeeper'), concurrency: 2 }, () => {
  before(() => {
    image = odradekImage()
  })

  /** @param {string} title @param {Setup} setup @param {typeof checkWorks} check */
  function testSetup(title, setup, check) {
    test(`${title}: ${setup.description} (${setup.seenIn})`, async (t) => {
      const project = await openProject(t, setup)
      await project.withLogs(() => check(project, setup))
    })
  }

  for (const [original, setups] of Object.entries(workingSetups)) {
    for (const setup of setups.filter((it) => runsAllVariants || it.isRepresentative)) testSetup(original, setup, checkWorks)
    // container-migration.test.mjs covers this in the integration tier.
    for (const setup of setups.filter((it) => runsAllVariants && leavesVolume(original, it)))
      testSetup(`volumes of ${original}`, setup, (project) => checkTakesOver(project, setup, original === 'bitnami/kafka'))
  }
  for (const setup of refusedSetups) testSetup('refused', setup, checkRefused)
})
