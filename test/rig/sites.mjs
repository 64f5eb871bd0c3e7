// Clusters that mirror each other. Local clients use a site's plaintext listener. Other sites use a second listener behind proxies, which
// can delay or block their traffic.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { FaultyProxy } from '../system/chaos/proxy.mjs'
import { cliFor } from './cli.mjs'
import { escapePath, freePorts, temporaryDirectory, until } from './processes.mjs'
import { secureSetup } from './secured-cluster.mjs'
import { startSteadyCluster, waitForMetadata } from './steady-cluster.mjs'

/** @typedef {Awaited<ReturnType<typeof startSite>>} Site */

export const linkPassword = 'password-of-the-link'
const credentialsDirectory = temporaryDirectory('credentials')
/** All sites share a certificate authority, so that clients can move between them. @type {ReturnType<typeof secureSetup> | undefined} */
let security

/** The rights that docs/operations/mirroring.md names for a link's user. */
const linkRights = [
  '--topic * --operation Read --operation DescribeConfigs',
  '--group * --operation Describe',
  '--cluster --operation Describe --operation Alter',
]

/**
 * @param {string} name also the name of the credentials for this site
 * @param {Parameters<typeof startSteadyCluster>[0] & { isSecured?: boolean }} [options] with `isSecured`, other sites need TLS, SCRAM and ACLs
 */
export async function startSite(name, { nodes = 3, kind = 'odradek', isSecured = true, properties, ...options } = {}) {
  const [ports, proxyPorts] = [await freePorts(nodes), await freePorts(nodes)]
  const secured = isSecured ? await (security ??= secureSetup(temporaryDirectory('sites'))) : undefined
  const [listener, protocol] = isSecured ? ['SASL_SSL', 'SASL_SSL'] : ['SITES', 'PLAINTEXT']
  const cluster = await startSteadyCluster({
    ...options,
    nodes,
    kind,
    clusterId: Buffer.alloc(16, name).toString('base64url'),
    security: 'plaintext',
    properties: {
      // Two sites share the CPUs, and a demoted broker would stay out of the ISR.
      'odradek.broker.demotion.enable': 'false',
      ...secured?.nodeProperties,
      ...(isSecured && { 'super.users': 'User:ANONYMOUS;User:admin' }),
      'listener.security.protocol.map': `PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,${listener}:${protocol}`,
      'inter.broker.listener.name': 'PLAINTEXT',
      'odradek.mirror.credentials.dir': credentialsDirectory,
      ...properties,
    },
    perNode: async (addresses) =>
      addresses.map(({ port, controllerPort }, at) => ({
        listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort},${listener}://127.0.0.1:${ports[at]}`,
        'advertised.listeners': `PLAINTEXT://127.0.0.1:${port},${listener}://127.0.0.1:${proxyPorts[at]}`,
      })),
  })
  const proxies = ports.map((targetPort, at) => new FaultyProxy({ name, port: proxyPorts[at], targetPort }))
  const address = proxyPorts.map((port) => `127.0.0.1:${port}`).join(',')
  const site = {
    cluster,
    cli: cliFor(cluster.bootstrap, '--timeout', '60s'),
    /** The bootstrap servers for other sites. */
    address,
    /** The login of a super user at `address`. */
    login: secured?.login,
    /** The options with which `odradek mirror` names this site as a source. */
    from: `--from ${address}${isSecured ? ` --credentials ${name}` : ''}`,
    /** Writes client properties for `address`, which the brokers of all sites can use. Returns the path. */
    writeCredentials(credentials, user, password) {
      const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${password}";`
      const entries = Object.entries({ ...secured?.clientProperties, 'sasl.jaas.config': login })
      const file = join(credentialsDirectory, `${credentials}.properties`)
      writeFileSync(file, entries.map(([key, value]) => `${key}=${escapePath(value)}\n`).join(''))
      return file
    },
    /** Shapes the traffic of other sites. @param {Partial<import('../system/chaos/proxy.mjs').Shape>} shape */
    shape(shape) {
      for (const proxy of proxies) proxy.shape('both', shape)
    },
    stop() {
      for (const proxy of proxies) proxy.stop()
      return cluster.stop()
    },
  }
  try {
    for (const proxy of proxies) proxy.start()
    await until('the proxies listen', () => proxies.every((proxy) => proxy.isListening))
    if (isSecured) await addLinkUser(site, name)
    return site
  } catch (error) {
    await site.stop()
    throw error
  }
}

/** Waits for sites that start at the same time. If one fails, it stops the others. @param {...Promise<Site>} starts */
export async function allStarted(...starts) {
  try {
    return await Promise.all(starts)
  } catch (error) {
    await Promise.allSettled(starts.map(async (it) => (await it).stop()))
    throw error
  }
}

/** @param {Site} site @param {string} credentials */
async function addLinkUser(site, credentials) {
  await site.cli.ok('user create link', { input: `${linkPassword}\n` })
  for (const rights of linkRights) await site.cli.ok(`acl create --allow-principal User:link ${rights}`)
  await waitForMetadata(site.cluster)
  site.writeCredentials(credentials, 'link', linkPassword)
}
