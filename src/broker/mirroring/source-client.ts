import { addressOf } from '../../base/address.ts'
import { DiskError } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { type ClientSecurity, plaintext } from '../../config/client-security.ts'
import { parseHostPort } from '../../config/listeners.ts'
import { AdminClient, type Endpoint } from '../../network/client/admin-client.ts'
import { clientIdOf } from '../../protocol/senders.ts'
import type { SourceAddress } from '../../protocol/messages/mirrors.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { SourceError } from './source-error.ts'

const timeoutMs: Millis = 10_000
/** A name cannot leave the credentials directory. */
const credentialsName = /^\w[\w.-]*$/

type Deps = Pick<BrokerContext, 'ports' | 'config' | 'options'>

/** Reads the credentials on every call, so a changed password needs no restart. Rejects with SourceError. */
export async function connectToSource(deps: Deps, { bootstrapServers, credentials }: SourceAddress): Promise<AdminClient> {
  const { ports, config } = deps
  const bootstrap = bootstrapServers.flatMap((it) => parseHostPort(it) ?? []).filter((it) => it.host !== '' && it.port > 0)
  if (bootstrap.length === 0 || bootstrap.length < bootstrapServers.length)
    throw new SourceError('source-unreachable', "The source's addresses must have the form host:port.")
  const security = credentials === '' ? plaintext : await securityOf(deps, credentials, bootstrap)
  return new AdminClient(ports, { bootstrap, security, timeoutMs, clientId: clientIdOf('mirrorSource', config.nodeId) })
}

async function securityOf({ ports, config, options }: Deps, name: string, bootstrap: readonly Endpoint[]): Promise<ClientSecurity> {
  const refusal = (reason: string) =>
    new SourceError('invalid-credentials', `Broker ${config.nodeId} cannot use the credentials ${name}: ${reason}.`)
  if (!credentialsName.test(name))
    throw new SourceError('invalid-credentials', 'The name of the credentials may contain only letters, digits, ".", "_" and "-".')
  if (config.mirrorCredentialsDir === null) throw refusal('odradek.mirror.credentials.dir is not set')
  if (options.readClientProperties === undefined) throw refusal('an embedded broker reads no credential files')
  const path = `${config.mirrorCredentialsDir}/${name}.properties`
  try {
    if (!ports.disk.exists(path)) throw refusal(`${path} does not exist`)
  } catch (error) {
    throw error instanceof DiskError ? refusal(`${path} is unreadable (${error.code})`) : error
  }
  const { security, bootstrapServers } = await options.readClientProperties(path).catch(() => {
    // The cause can quote a password, so neither clients nor the log may get it.
    throw refusal(`${path} is unreadable or invalid; pass it to a command as --command-config to see why`)
  })
  const allowed = bootstrapServers?.value.split(',').map((it) =>
    it
      .trim()
      .replace(/^\w+:\/\//, '')
      .toLowerCase(),
  )
  const foreign = bootstrap.map(addressOf).find((it) => allowed?.includes(it.toLowerCase()) === false)
  if (foreign !== undefined) throw refusal(`their bootstrap.servers does not list ${foreign}`)
  const owner = `mirror credentials ${name}`
  return { ...security, owner, tls: security.tls && { ...security.tls, owner } }
}
