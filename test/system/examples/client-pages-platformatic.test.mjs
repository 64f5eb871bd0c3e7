// @tier integration
// @seconds 20
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { nodeClientProgram, root, without } from '../../rig/peers.mjs'
import { runClientPage } from './client-pages.mjs'

const name = '@platformatic/kafka'

describe(`the programs of ${name} survive a failover`, { concurrency: 2 }, () => {
  test('version 1', () => runClientPage(name, { [name]: join(root, 'node_modules', name) }, { allowsDuplicates: true }))

  test('version 2', { skip: without('nodeClients') }, () => runClientPage(name, {}, { allowsDuplicates: true, command: nodeClientProgram }))
})
