// Chooses the listener and the login with which a command reaches the cluster through ssh sessions.
import { connect } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { briefWait } from '../../../admin/brief-wait.ts'
import { addressOf } from '../../../base/address.ts'
import { messageOf } from '../../../base/log-text.ts'
import type { Millis, NodeId } from '../../../base/units.ts'
import { isNonRoutable, type ListenerAddress, parseHostPort, parseListeners, parseProtocolMap } from '../../../config/listeners.ts'
import { plaintext } from '../../../config/plaintext.ts'
import { tlsSettingsOf } from '../../../config/tls-configs.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { describeConfigs } from '../../../network/client/configs.ts'
import { probe } from '../../../network/client/probe.ts'
import { pathExists } from '../../../node/system/files.ts'
import { readCommandConfig } from '../../cluster/command-config.ts'
import { CommandError, type Connection, type Context } from '../../cluster/context.ts'
import type { HostState, Relay } from './host.ts'
import { sshRelay } from './ssh-host.ts'
import { clientConfigOf, readDescriptionIn } from '../cluster-directory.ts'
import type { NodeDescription } from '../description.ts'
import { configDirectory, configName, serverProperties } from '../host-folder.ts'
import { diffSettings, settingsOf } from '../merge-settings.ts'
import { relayedNetwork, type Route } from './relayed-network.ts'

export interface RelayHost {
  readonly host: Relay
  /** Each server.properties with which its node may run during the command. The last one is the intended one. */
  readonly configs: readonly string[]
}

/** A change of these settings can lock out the clients while the nodes still reach each other. */
const accessSetting = /listener(?:s$|\.)|^(?:ssl|sasl|authorizer)\.|^super\.users$/
const probeTimeoutMs: Millis = 4_000
const thisMachine: Relay = { name: 'this machine', isOpen: () => true, dial: (target) => connect(target) }

/**
 * Logs in as a node. It takes the administrator's login instead if a node's cannot work, or if the run changes the clients' access, so that
 * the roll notices a broken listener. The result is closed with `context`.
 */
export function relayedContext(
  context: Context,
  directory: string,
  sessions: readonly { readonly host: Relay; readonly state: HostState }[],
  intended?: (node: NodeDescription) => string,
): Context {
  const description = readDescriptionIn(directory)
  const hosts = sessions.flatMap(({ host, state }) => {
    const node = description.nodes.find((it) => it.host === host.name)
    if (node === undefined) return []
    const known = [state.unconfirmed?.settings, state.process?.settings, state.files[configName], intended?.(node)].flatMap(
      (it) => it ?? [],
    )
    return [{ host, configs: known.length > 0 ? known : [serverProperties(description, node)] }]
  })
  const asNode = nodeConnection(hosts)
  const changes = hosts.flatMap(({ configs }) => configs.flatMap((it) => diffSettings(it, configs.at(-1) ?? it)))
  const changed = changes.find((it) => accessSetting.test(it.name))
  if (asNode !== null && changed === undefined) return context.withConnection(asNode)
  const path = clientConfigOf(directory)
  const asClient = pathExists(path) ? clientConnection(context, path, [...hosts, { host: thisMachine, configs: [] }]) : null
  if (asClient !== null && (asClient.security?.protocol !== 'PLAINTEXT' || !description.isSecure)) return context.withConnection(asClient)
  if (asNode === null) throw noLogin(`Put an administrator's login into ${path}.`)
  context.note(`Warning: ${changed?.name} changes, and ${path} has no login, so this run cannot check that clients can still log in.`)
  return context.withConnection(asNode)
}

/** Runs a command with `--ssh`. Its sessions take no lock, so it also works during a roll. */
export async function throughSsh<T>(context: Context, names: readonly string[], work: (context: Context) => Promise<T>): Promise<T> {
  const { flags, terminal, signal } = context
  const logins = await Promise.allSettled(names.map((it) => sshRelay(it.trim(), { env: terminal.env, signal })))
  const hosts = logins.flatMap((it) => (it.status === 'fulfilled' ? [{ host: it.value, configs: [it.value.config] }] : []))
  try {
    // Rejects after an interrupt.
    await context.client.sleep(0)
    for (const it of logins) if (it.status === 'rejected') context.note(messageOf(it.reason))
    if (hosts.length === 0)
      throw new CommandError('No host of --ssh is reachable. For this command, users and keys come from ~/.ssh/config.')
    const { bootstrap, security = plaintext } = context.client.options
    const connection = flags.commandConfig
      ? { bootstrap, security, network: relayedNetwork(hosts.map(routeOf), false) }
      : nodeConnection(hosts)
    if (connection === null) throw noLogin('Pass a login with --command-config.')
    if (connection.bootstrap.length === 0) throw new CommandError("No host of --ssh has a broker. Name a broker's host.")
    return await work(context.withConnection({ ...connection, bootstrap: flags.bootstrapServer ?? connection.bootstrap }))
  } finally {
    await Promise.all(hosts.map((it) => it.host.close()))
  }
}

/** Null if the broker's advertised address for clients accepts connections. The listener between the nodes does not show that. */
export async function clientListenerProblem(client: AdminClient, id: NodeId): Promise<string | null> {
  const [described] = await describeConfigs(client, [{ type: 'broker', name: String(id) }], briefWait(client))
  const advertised = described?.configs.find((it) => it.name === 'advertised.listeners')?.value ?? ''
  const address = parseHostPort(/(?:^|,)\s*CLIENT:\/\/([^,\s]+)/i.exec(advertised)?.[1] ?? '')
  if (address === undefined || (await probe(client.ports.network, address.host, address.port, probeTimeoutMs)) === 'listening') return null
  return `its address for clients, ${addressOf(address)}, accepts no connections`
}

/** Null if the listener between the nodes needs another login than node.pem. */
export function nodeConnection(hosts: readonly RelayHost[]): Connection | null {
  const listenerIn = (config = '') => {
    const settings = settingsOf(config)
    const name = settings.get('inter.broker.listener.name')?.trim() ?? ''
    const store = settings.get(`listener.name.${name.toLowerCase()}.ssl.keystore.location`) ?? settings.get('ssl.keystore.location')
    const listeners = listenersOf(config, 'advertised.listeners').filter((it) => it.name === name.toUpperCase())
    return listeners.map((it) => ({ ...it, hasNodeKey: store?.trim() === `${configDirectory}/node.pem` }))
  }
  const intended = hosts.flatMap((it) => listenerIn(it.configs.at(-1)))
  const protocol = intended[0]?.protocol ?? 'PLAINTEXT'
  if (!intended.every((it) => it.protocol === protocol && (protocol === 'PLAINTEXT' || (protocol === 'SSL' && it.hasNodeKey)))) return null
  const all = hosts.flatMap((it) => it.configs.flatMap(listenerIn))
  return {
    bootstrap: [...new Map(all.map(({ host, port }) => [addressOf({ host, port }), { host, port }])).values()],
    security: { ...plaintext, protocol, tls: tlsSettingsOf(new Map(), { name: plaintext.owner, protocol }) },
    network: relayedNetwork(hosts.map(routeOf), true),
  }
}

/** TLS and the login of the file reach from this machine to the brokers. */
export function clientConnection(context: Context, path: string, hosts: readonly RelayHost[]): Connection {
  const file = readCommandConfig(path, context.terminal.env, (it) => context.note(it))
  return { bootstrap: file.bootstrapServers() ?? [], security: file.security, network: relayedNetwork(hosts.map(routeOf), false) }
}

/** A listener whose addresses change is dialled as advertised, so that a wrong address fails. */
function routeOf({ host: relay, configs }: RelayHost): Route {
  const [first = [], ...others] = configs.map((config) =>
    listenersOf(config, 'advertised.listeners').flatMap((advertised) =>
      listenersOf(config, 'listeners')
        .filter((it) => it.name === advertised.name)
        .map(({ host, port }) => [addressOf(advertised), { host: host === '' || isNonRoutable(host) ? '127.0.0.1' : host, port }] as const),
    ),
  )
  return { relay, bound: new Map(first.filter((it) => others.every((all) => all.some((one) => isDeepStrictEqual(one, it))))) }
}

/** None if the settings are invalid, because a run must be able to repair them. */
function listenersOf(config: string, key: string): readonly ListenerAddress[] {
  const settings = settingsOf(config)
  const protocols = parseProtocolMap(settings.get('listener.security.protocol.map') ?? '')
  const listeners = 'value' in protocols ? parseListeners(settings.get(key) ?? '', protocols.value) : protocols
  return 'value' in listeners ? listeners.value : []
}

function noLogin(remedy: string): CommandError {
  return new CommandError(`The listener between the nodes needs another login than ${configDirectory}/node.pem. ${remedy}`)
}
