import type { Entropy } from '../base/ports.ts'
import type { Uuid } from '../base/units.ts'
import { isNonRoutable, parseHostPort } from '../config/listeners.ts'
import type { ServerConfig } from '../config/server-config.ts'
import type { InitialVoter } from '../metadata/quorum/bootstrap-snapshot.ts'
import { usageProblem } from './exit-codes.ts'

/** `--standalone`, `--no-initial-controllers`, or the argument of `--initial-controllers`. */
export type InitialControllers = 'standalone' | 'none' | { readonly list: string }

const nodeIdMax = 0x7fffffff
/** Kafka reserves the directory ids below this number (DirectoryId.reserved). */
const reservedDirectoryIds = 100n

/** Whether the voters are stored in the metadata log (KIP-853) instead of the configuration. */
export function hasDynamicQuorum(config: ServerConfig): boolean {
  return config.zookeeper === null && config.controllerQuorumVoters.length === 0
}

/** The first voters of a dynamic quorum, by id. Empty if the node learns the voters in another way. @throws StartProblem */
export function initialVoters(entropy: Entropy, config: ServerConfig, choice: InitialControllers | undefined): readonly InitialVoter[] {
  const isController = config.processRoles.includes('controller')
  if (choice === undefined && isController && hasDynamicQuorum(config)) {
    throw usageProblem(
      'Because controller.quorum.voters is not set on this controller, you must specify one of the following: --standalone (the only ' +
        'controller of a new cluster), --initial-controllers (one of several), or --no-initial-controllers (to join an existing quorum).',
    )
  }
  if (choice === undefined || choice === 'none') return []
  if (config.zookeeper !== null) {
    throw usageProblem('--standalone and --initial-controllers create a KRaft quorum, but this node uses ZooKeeper. Remove the flag.')
  }
  if (!hasDynamicQuorum(config)) {
    throw usageProblem(
      'You cannot specify controller.quorum.voters and format the node with --initial-controllers or --standalone. Remove the flag, or ' +
        'replace controller.quorum.voters with controller.quorum.bootstrap.servers to use a dynamic quorum.',
    )
  }
  const [name = ''] = config.controllerListenerNames
  if (choice !== 'standalone') return parseVoters(choice.list, name)
  const own = config.controllerAdvertisedListeners.find((it) => it.name === name)
  if (!isController || own === undefined) throw usageProblem('You can only use --standalone on a controller. Format a broker without it.')
  const endpoint = { name, host: own.host === '' ? 'localhost' : own.host, port: own.port }
  return [{ id: config.nodeId, directoryId: entropy.uuid(), endpoint }]
}

/** Parses `id@host:port:directory-id,…` (Kafka's DynamicVoters). */
function parseVoters(list: string, listenerName: string): readonly InitialVoter[] {
  const items = list.split(',').map((item) => item.trim())
  const voters = items.filter((item) => item !== '').map((item) => parseVoter(item, listenerName))
  if (voters.length === 0) throw usageProblem('--initial-controllers lists no controllers. Expected id@host:port:directory-id,…')
  const repeated = voters.find((voter, at) => voters.findIndex((other) => other.id === voter.id) < at)
  if (repeated !== undefined) throw usageProblem(`--initial-controllers: node id ${repeated.id} was specified more than once.`)
  return voters.sort((a, b) => a.id - b.id)
}

function parseVoter(item: string, listenerName: string): InitialVoter {
  const [, id, hostAndPort = '', directory = ''] = /^(\d{1,10})@(.*):([^:]*)$/.exec(item) ?? []
  const address = parseHostPort(hostAndPort)
  if (address === undefined || address.host === '' || Number(id) > nodeIdMax) {
    throw usageProblem(`--initial-controllers: '${item}' is not id@host:port:directory-id, such as 1@h1:9093:JEXY6aqzQY-32P5TStzaFg.`)
  }
  if (isNonRoutable(address.host)) {
    throw usageProblem(
      `--initial-controllers: '${item}' has the nonroutable address ${address.host}. Use a host that other nodes can reach.`,
    )
  }
  const directoryId = parseDirectoryId(directory)
  if (directoryId === null) {
    throw usageProblem(
      `--initial-controllers: '${directory}' is not a valid directory id. Generate one with 'odradek storage random-uuid'.`,
    )
  }
  return { id: Number(id), directoryId, endpoint: { name: listenerName, ...address } }
}

/** Returns the canonical text, because ids are compared as text and several texts decode to the same 16 bytes. */
function parseDirectoryId(text: string): Uuid | null {
  if (!/^[\w-]{22}(==)?$/.test(text)) return null
  const bytes = Buffer.from(text, 'base64url')
  return BigInt(`0x${bytes.toString('hex')}`) < reservedDirectoryIds ? null : bytes.toString('base64url')
}
