import { join } from 'node:path'
import { authorizerKeys } from '../../config/authorizer-configs.ts'
import { isPluginConfig, listenerOverride } from '../../config/broker-configs.ts'
import { intMax } from '../../config/config-key.ts'
import { developmentPreset } from '../../config/development-preset.ts'
import { brokerKey } from '../../config/layers.ts'
import { printable } from '../../base/log-text.ts'
import { parseServerConfig } from '../../config/parse-server-config.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { adviceFor } from '../../config/unknown-names.ts'
import { isZooKeeperKey } from '../../config/zookeeper-configs.ts'
import { isGeneratedProperty, type Secrets, securedProtocol, securityProperties } from '../../node/generated-security.ts'
import { loopback, type NodeNetwork } from './node-network.ts'
import type { NodeLayout } from './layout.ts'
import { UsageError } from './usage-error.ts'

export type ConfigOverrides = Readonly<Record<string, string | number | boolean>>

export interface BoundNode extends NodeLayout {
  readonly network: Pick<NodeNetwork, 'portOf'>
}

const addresses = "the cluster chooses its own listeners; read them from bootstrapServers, and see the 'port' and 'secure' options"
const ids = "brokers have the ids 1 to the 'brokers' option"
const directories = "use the 'dataDir' option"
const quorum = "the cluster runs its own KRaft controllers; see the 'combined' option"

/** The properties that the cluster sets itself, each with the alternative. */
const reserved: ReadonlyMap<string, string> = new Map([
  ['listeners', addresses],
  ['advertised.listeners', addresses],
  ['listener.security.protocol.map', addresses],
  ['inter.broker.listener.name', addresses],
  ['security.inter.broker.protocol', addresses],
  ['node.id', ids],
  ['broker.id', ids],
  ['log.dir', directories],
  ['log.dirs', directories],
  ['metadata.log.dir', directories],
  ['process.roles', quorum],
  ['controller.listener.names', quorum],
  ['controller.quorum.voters', quorum],
  ['controller.quorum.bootstrap.servers', quorum],
  ['controller.quorum.auto.join.enable', quorum],
])

/** The defaults that a test cluster adds to the development preset. */
const testDefaults: ConfigOverrides = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'log.cleaner.backoff.ms': 250,
  // A restarted broker waits for as long as the test keeps the controllers down.
  'initial.broker.registration.timeout.ms': intMax,
  // A nearly full or busy disk is normal on a build machine, and must not move leaders.
  'odradek.broker.demotion.enable': false,
  'odradek.broker.stall.exclusion.max.ms': 0,
  'odradek.deleted.topic.retention.ms': 0,
  'odradek.log.dir.low.space.bytes': 0,
  'odradek.log.dir.slow.sync.ms': 0,
  'odradek.log.scrub.bytes.per.second': 0,
  'odradek.metadata.ballast.bytes': 0,
}

/** The configuration of `node`, one of `nodes`. Throws an error that lists every problem in `overrides`. */
export function nodeConfig(
  node: BoundNode,
  nodes: readonly BoundNode[],
  root: string,
  overrides: ConfigOverrides,
  secrets: Secrets | null = null,
): ServerConfig {
  const hasAuthorizer = secrets !== null || 'authorizer.class.name' in overrides
  const refused = Object.keys(overrides).flatMap((name) => nameProblem(name, secrets !== null, hasAuthorizer) ?? [])
  if (refused.length > 0) throw invalidConfig(refused)
  const brokerListener = secrets === null ? 'PLAINTEXT' : securedProtocol
  const voters = nodes.filter((it) => it.roles.includes('controller'))
  const properties: ConfigOverrides = {
    ...developmentPreset(nodes.filter((it) => it.roles.includes('broker')).length, overrides),
    ...testDefaults,
    ...overrides,
    ...(secrets === null ? {} : securityProperties(secrets, String(overrides['super.users'] ?? ''))),
    'node.id': node.id,
    'process.roles': node.roles.join(),
    listeners: node.roles
      .map((role) => `${role === 'broker' ? brokerListener : 'CONTROLLER'}://${loopback}:${node.network.portOf(role)}`)
      .join(),
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': voters.map((it) => `${it.id}@${loopback}:${it.network.portOf('controller')}`).join(),
    'log.dirs': join(root, node.directoryName),
  }
  const parsed = parseServerConfig(Object.entries(properties).map(([name, value]) => ({ name, value: String(value), line: 0 })))
  if ('config' in parsed) return parsed.config
  throw invalidConfig(parsed.problems.map(({ name, message }) => `${name} ${message}`))
}

/** A production node only warns about an unknown name. A test cluster is silent, so the mistake would go unnoticed. */
function nameProblem(name: string, isSecure: boolean, hasAuthorizer: boolean): string | null {
  const alternative = isZooKeeperKey(name) ? quorum : reserved.get(name)
  if (alternative !== undefined) return `${name} cannot be set: ${alternative}`
  if (isSecure && isGeneratedProperty(name)) return `${name} cannot be set: the 'secure' option sets it`
  if (hasAuthorizer && authorizerKeys.has(name)) return null
  if (brokerKey(name) !== undefined || isPluginConfig(name) || listenerOverride(name) !== undefined) return null
  return `${name} ${adviceFor(name, '').message.replace(' and is ignored', '')}`
}

function invalidConfig(problems: readonly string[]): Error {
  return new UsageError(['Invalid broker configuration:', ...problems.map((it) => `  ${printable(it)}`)].join('\n'))
}
