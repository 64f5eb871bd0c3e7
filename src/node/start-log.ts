import { addressOf } from '../base/address.ts'
import type { Log } from '../base/ports.ts'
import { version } from '../base/version.ts'
import type { ListenerAddress } from '../config/listeners.ts'
import type { ServerConfig } from '../config/server-config.ts'
import type { Identities } from './log-directories.ts'

/** Logs what an operator needs to recognize the node. */
export function logStart(log: Log, config: ServerConfig, identities: Identities): void {
  const isBroker = config.processRoles.includes('broker')
  const [identity] = identities.values()
  const fields = {
    version,
    runtime: process.version,
    nodeId: config.nodeId,
    roles: config.processRoles.join(','),
    clusterId: identity?.clusterId ?? null,
    quorum: config.zookeeper === null ? 'KRaft' : 'ZooKeeper',
    listeners: listenersText(config.listeners),
    advertisedListeners: listenersText(isBroker ? config.advertisedListeners : config.controllerAdvertisedListeners),
    logDirs: isBroker ? config.logDirs.join(',') : null,
    metadataLogDir: config.metadataLogDir,
  }
  const message =
    `Starting Odradek ${version} on Node.js ${fields.runtime}: node.id=${fields.nodeId} process.roles=${fields.roles} ` +
    `cluster.id=${fields.clusterId} quorum=${fields.quorum} listeners=${fields.listeners} advertised.listeners=${fields.advertisedListeners} ` +
    `${isBroker ? `log.dirs=${fields.logDirs} ` : ''}metadata.log.dir=${fields.metadataLogDir}`
  log.write('info', 'node-starting', message, fields)
}

function listenersText(listeners: readonly ListenerAddress[]): string {
  return listeners.map((it) => `${it.name}://${addressOf(it)}`).join(',')
}
