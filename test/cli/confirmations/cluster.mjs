// The real node that the rows share. A row with other data has its own place to run commands.
import { connectAdmin } from '../../../dist/api/index.js'
import { connect } from '../../../dist/client/node/index.js'
import { apiOf } from '../../rig/api.mjs'
import { cliFor } from '../../rig/cli.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { freePorts, temporaryDirectory } from '../../rig/processes.mjs'

const [registryPort] = await freePorts(1)
const properties = { 'odradek.schema.registry.listener': `127.0.0.1:${registryPort}` }
const cluster = await startCluster({ kind: 'odradek', nodes: 1, security: 'plaintext', http: true, properties })
const bootstrapServers = `127.0.0.1:${cluster.nodes[0].port}`

export const { httpUrl } = cluster.nodes[0]
export const cli = cliFor(bootstrapServers)
export const api = apiOf(httpUrl)
export const admin = await connectAdmin({ bootstrapServers })
export const client = await connect({ bootstrapServers })
/** For the rows' files, whose names start with the resource's name. */
export const directory = temporaryDirectory('confirmations')

export async function stopCluster() {
  await Promise.all([admin.close(), client.close()])
  await cluster.stop()
}
