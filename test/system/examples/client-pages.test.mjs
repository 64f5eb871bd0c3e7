// @tier integration
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { nodeClientProgram, root, without } from '../../rig/peers.mjs'
import { runClientPage } from './client-pages.mjs'

describe('the programs of a client page survive a failover', { concurrency: 2 }, () => {
  test('kafkajs', () => runClientPage('kafkajs', { kafkajs: join(root, 'node_modules', 'kafkajs') }))

  test('@confluentinc/kafka-javascript', { skip: without('nodeClients') }, () =>
    runClientPage("Confluent's client", {}, { command: nodeClientProgram }),
  )
})
