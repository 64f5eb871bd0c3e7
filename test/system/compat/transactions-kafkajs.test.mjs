// Transactions with kafkajs.
import { after, before, describe } from 'node:test'
import { startClientCluster } from '../../rig/client-cluster.mjs'
import { kafkajsDriver } from '../../rig/kafkajs-driver.mjs'
import { transactionTests } from '../../rig/transaction-scenario.mjs'

describe('kafkajs transactions', { concurrency: true }, () => {
  /** @type {import('../../rig/client-cluster.mjs').ClientCluster} */
  let cluster
  /** @type {ReturnType<typeof kafkajsDriver>} */
  let client

  before(async () => {
    cluster = await startClientCluster()
    client = kafkajsDriver(cluster.bootstrapList)
  })
  after(async () => {
    await client?.close()
    await cluster?.stop()
  })

  transactionTests('kafkajs', () => ({ cluster, driver: client.driver }), /old epoch/)
})
