// Users and ACLs for tests of the console on a secured cluster.
import { AdminClient } from '../../dist/admin/admin-client.js'
import { parseClientProperties } from '../../dist/config/client-security.js'
import { systemPorts } from '../../dist/node/system/ports.js'

/** @param {string} user @param {string} [password] */
export function basic(user, password = `${user}-secret`) {
  return { Authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` }
}

/** @param {string} user */
export const scramOf = (user) => ({ user, mechanism: 'SCRAM-SHA-512', iterations: 4096 })

/** A client of the super user. @param {any} cluster */
export function superUserOf(cluster) {
  const { security } = parseClientProperties(Object.entries(cluster.clientProperties).map(([name, value]) => ({ name, value, line: 0 })))
  const bootstrap = [{ host: '127.0.0.1', port: cluster.node(1).port }]
  return new AdminClient(systemPorts({ write() {} }), { bootstrap, security, timeoutMs: 30_000 })
}
