import type { BrokerContext } from '../broker-context.ts'
import type { RemoteLogManager, TieringDeps } from './remote-log-manager.ts'

/** Null if tiered storage is off; none of its code is then loaded. It sends no request to the store. */
export async function loadTiering(context: BrokerContext, deps: TieringDeps): Promise<RemoteLogManager | null> {
  const { config, ports, options } = context
  if (!config.tieredStorage.isEnabled || config.remoteStorage === null || ports.openObjectStore === undefined) return null
  const { RemoteLogManager } = options.tiering ?? (await import('./remote-log-manager.ts'))
  return new RemoteLogManager(context, await ports.openObjectStore(config.remoteStorage), deps)
}
