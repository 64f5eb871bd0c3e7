// @tier integration
// @needs npm-registry
// @seconds 20
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { platformatic1Directory, root } from '../../rig/peers.mjs'
import { runClientPage } from './client-pages.mjs'

const name = '@platformatic/kafka'
const runWith = (directory) => runClientPage(name, { [name]: join(directory, 'node_modules', name) }, { allowsDuplicates: true })

describe(`the programs of ${name} survive a failover`, { concurrency: 2 }, () => {
  test('version 1', () => runWith(platformatic1Directory()))

  test('version 2', () => runWith(root))
})
