// @tier integration
// @seconds 45
// Follows docs/operations/migrate.md in containers. Real Kafka writes the volumes, and then only the image changes.
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { until } from '../../rig/processes.mjs'
import { Application } from './compose-application.mjs'
import { ComposeProject, withoutContainers } from './compose-project.mjs'
import { kafkaImage, odradekImage } from './image-layers.mjs'

const clusterId = 'bWlncmF0ZS1pbi1wbGFjZQ'
const bootstrap = 'h1:9092,h2:9092,h3:9092'

/** The variables of a node, without a log directory. @param {string} prefix @param {number} id @param {number[]} voters */
function nodeVariables(prefix, id, voters) {
  const settings = {
    NODE_ID: id,
    PROCESS_ROLES: 'broker,controller',
    CONTROLLER_QUORUM_VOTERS: voters.map((it) => `${it}@h${it}:9093`).join(','),
    CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
    LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9093',
    ADVERTISED_LISTENERS: `PLAINTEXT://h${id}:9092`,
    OFFSETS_TOPIC_REPLICATION_FACTOR: voters.length,
    OFFSETS_TOPIC_NUM_PARTITIONS: 3,
    GROUP_INITIAL_REBALANCE_DELAY_MS: 0,
    // Kafka's snapshots are read-only files, which only root could open for writing.
    METADATA_LOG_MAX_RECORD_BYTES_BETWEEN_SNAPSHOTS: 1000,
  }
  return Object.fromEntries(Object.entries(settings).map(([name, value]) => [prefix + name, value]))
}

/** Leaves consumed and waiting records in Kafka. @param {ComposeProject} project @param {string} brokers */
async function useKafka(project, brokers) {
  const application = new Application(project, brokers)
  await application.createTopic(brokers.split(',').length)
  await application.write('consumed from Kafka')
  await application.consume()
  await application.write('waiting in Kafka')
  return application
}

describe('the migration guide in containers', { skip: withoutContainers('java') }, () => {
  /** @type {import('./image-layers.mjs').Image} */
  let image
  before(() => {
    image = odradekImage()
  })

  test("three nodes on cp-kafka's volumes change their image one at a time, and are then recreated", async (t) => {
    const ids = [1, 2, 3]
    const serviceOf = (id) => ({
      name: `h${id}`,
      volumes: ['/var/lib/kafka/data'],
      variables: { CLUSTER_ID: clusterId, ...nodeVariables('KAFKA_', id, ids) },
    })
    const project = await ComposeProject.open(t, ['h1', 'h2', 'h3', 'admin'])

    /** Runs a command of the guide in a container of its own. @param {string} line */
    async function run(line) {
      const container = project.start(image, {
        name: 'admin',
        variables: { ODRADEK_BOOTSTRAP_SERVER: bootstrap },
        command: line.split(' '),
      })
      assert.equal(await container.exited, 0, line)
      return container.output
    }

    await project.withLogs(async () => {
      await project.up(kafkaImage('cp-kafka'), ids.map(serviceOf))
      const application = await useKafka(project, bootstrap)
      assert.match(await run('odradek migrate check'), /3 nodes inspected: 0 blockers/)
      const { leaderId } = JSON.parse(await run('odradek cluster quorum status --output json'))
      assert.ok(ids.includes(leaderId))

      for (const id of [...ids.filter((it) => it !== leaderId), leaderId]) {
        await run('odradek health --wait')
        await run(`odradek node drain ${id} --wait`)
        await project.up(image, [serviceOf(id)])
        await run(`odradek node wait-in-sync ${id}`)
        await application.write(`consumed after node ${id}`)
        await application.consume()
        await application.write(`waiting after node ${id}`)
      }

      await project.up(image, ids.map(serviceOf))
      await run('odradek health --wait')
      await application.expectNothingLost()
    })
  })

  test("a node on Bitnami's volume names the owner, and works as that user with the volume's cluster id", async (t) => {
    const service = {
      name: 'h1',
      volumes: ['/bitnami/kafka'],
      variables: { KAFKA_KRAFT_CLUSTER_ID: clusterId, ...nodeVariables('KAFKA_CFG_', 1, [1]) },
    }
    const project = await ComposeProject.open(t, ['h1'])
    await project.withLogs(async () => {
      await project.up(kafkaImage('bitnami'), [service])
      const application = await useKafka(project, 'h1:9092')
      await project.containers.get('h1')?.stop()

      const refused = project.start(image, service)
      await until('the container exits', () => refused.status, { timeoutMs: 60_000 })
      assert.equal(refused.status, 70)
      assert.match(refused.output, /\/bitnami\/kafka\/data.*user: ["']?1001\b/)

      const asOwner = { ...service, user: '1001', variables: { ...service.variables, KAFKA_KRAFT_CLUSTER_ID: 'added-later' } }
      await project.up(image, [asOwner])
      assert.match(project.containers.get('h1')?.output ?? '', new RegExp(`WARN .* Set KAFKA_KRAFT_CLUSTER_ID to ${clusterId} `))
      await application.consume()
      await application.write('waiting in Odradek')
      await project.up(image, [asOwner])
      await application.expectNothingLost()
    })
  })
})
