import type { BrokerContext } from '../context/broker-context.ts'
import type { RemoteLogManager, TieringDeps } from './remote-log-manager.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'identity' | 'view' | 'settings' | 'retention' | 'directories'>

export interface TieringModule {
  readonly RemoteLogManager: typeof RemoteLogManager
}

/** Null if tiered storage is off; none of its code is then loaded. It sends no request to the store. */
export async function loadTiering(context: Context, deps: TieringDeps, preloaded?: TieringModule): Promise<RemoteLogManager | null> {
  const { config, ports } = context
  if (!config.tieredStorage.isEnabled || config.remoteStorage === null || ports.openObjectStore === undefined) return null
  const { RemoteLogManager } = preloaded ?? (await import('./remote-log-manager.ts'))
  return new RemoteLogManager(context, await ports.openObjectStore(config.remoteStorage), deps)
}
