import type { ContainedErrors } from '../base/containment.ts'
import type { Ports } from '../base/ports.ts'
import type { ServerConfig } from '../config/server-config.ts'
import type { HandlerTable } from '../server/handlers.ts'
import { MemoryBudget } from '../server/memory-budget.ts'
import { type Server, serve } from '../server/serve.ts'
import { connectionLimitsOf, limitsOf } from './server-limits.ts'

/** Opens the broker's listeners, which share one budget of memory. `settings`: those of the moment. Rejects with NetworkError. */
export async function openListeners(
  ports: Ports & { readonly containedErrors: ContainedErrors },
  settings: () => ServerConfig,
  table: HandlerTable,
  answerBytesMax?: number,
): Promise<readonly Server[]> {
  const config = settings()
  const { listeners, controllerListenerNames, queuedMaxRequestBytes } = config
  const own = listeners.filter((it) => !controllerListenerNames.includes(it.name))
  const shared = {
    listenerKind: 'broker',
    containedErrors: ports.containedErrors,
    limits: limitsOf(config),
    memory: new MemoryBudget(queuedMaxRequestBytes > 0 ? queuedMaxRequestBytes : Number.MAX_SAFE_INTEGER, answerBytesMax),
    connectionLimits: () => connectionLimitsOf(settings()),
  } as const
  return Promise.all(
    own.map((it) =>
      serve(
        ports,
        { host: it.host, port: it.port, listenerName: it.name, isInterBroker: it.name === config.interBrokerListenerName, ...shared },
        table,
      ),
    ),
  )
}
