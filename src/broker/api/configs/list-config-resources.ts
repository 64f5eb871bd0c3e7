import { ResourceType } from '../../../config/alter.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler } from '../../../network/server/handlers.ts'
import type { HandlerContext } from '../context.ts'
import { brokersOf } from '../metadata/topic-entries.ts'

const listable: readonly number[] = [
  ResourceType.TOPIC,
  ResourceType.BROKER,
  ResourceType.BROKER_LOGGER,
  ResourceType.CLIENT_METRICS,
  ResourceType.GROUP,
]

/** ListConfigResources (74): version 0 lists client metrics subscriptions (KIP-1000), version 1 any type; no types means all (KIP-1142). */
export function listConfigResourcesHandler(broker: HandlerContext): Handler<'listConfigResources'> {
  return (request, context) => {
    const requested = context.apiVersion === 0 ? [ResourceType.CLIENT_METRICS] : [...new Set(request.resourceTypes)]
    const types = requested.length === 0 ? listable : requested
    if (types.some((type) => !listable.includes(type))) {
      return { errorCode: ErrorCode.UNSUPPORTED_VERSION, configResources: [] }
    }
    const named = types.flatMap((resourceType) =>
      namesOf(broker, resourceType, context.connection.listenerName).map((resourceName) => ({ resourceName, resourceType })),
    )
    return { errorCode: ErrorCode.NONE, configResources: named }
  }
}

/** All topics and brokers are listed. Groups and subscriptions are listed only if they have configs. */
function namesOf(broker: HandlerContext, type: number, listener: string): readonly string[] {
  const { image } = broker
  if (type === ResourceType.TOPIC) return [...image.topics.names()]
  if (type === ResourceType.BROKER || type === ResourceType.BROKER_LOGGER) return brokersOf(image, listener).map((it) => String(it.nodeId))
  return [...image.configs.all()].filter((it) => it.type === type).map((it) => it.name)
}
