// Odradek's own cluster client, loaded from the build under test.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { dist } from '../rig/build.mjs'

const load = (/** @type {string} */ path) => import(pathToFileURL(join(dist, path)).href)

const { BatchClient } = await load('sim/batch-client.js')
const { systemPorts } = await load('node/system/ports.js')

/** A client that retries until the caller's timeout, and produces idempotently with acks=all. @param {readonly { port: number }[]} nodes */
export function clusterClient(nodes, clientId = 'producers') {
  const bootstrap = nodes.map(({ port }) => ({ host: '127.0.0.1', port }))
  return new BatchClient(systemPorts({ write: () => {} }), { bootstrap, clientId })
}
