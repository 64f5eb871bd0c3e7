// The event stream of a page.
import * as v from 'valibot'
import type { Millis } from '../../../base/units.ts'
import { pause, type RequestContext } from './context.ts'
import { described, type Shape, streamRoute } from './route.ts'
import { publishThroughput, throughputEvent } from './throughput.ts'

const heartbeatIntervalMs: Millis = 1_000
/** Pages reload their data on each notification, so a burst of changes is reported at this interval. */
const metadataIntervalMs: Millis = 100

const metadataEvent = v.object({ offset: v.number() })

async function publishMetadata(context: RequestContext, publish: (event: Shape<typeof metadataEvent>) => void): Promise<void> {
  const { broker, signal } = context
  let wake = (): void => {}
  const unsubscribe = broker.onMetadataChange(() => wake())
  signal.addEventListener('abort', () => {
    unsubscribe()
    wake()
  })
  while (!signal.aborted) {
    const changed = new Promise<void>((resolve) => (wake = resolve))
    publish({ offset: broker.metadata.offset })
    await Promise.all([changed, pause(context, metadataIntervalMs)])
  }
}

const heartbeatEvent = v.object({
  nodeId: v.number(),
  time: v.number(),
  hasSession: v.pipe(v.boolean(), v.description('False if no controller responds to this broker, whose metadata may then be outdated.')),
})

async function publishHeartbeats(context: RequestContext, publish: (event: Shape<typeof heartbeatEvent>) => void): Promise<void> {
  const { node, broker } = context
  do publish({ nodeId: node.config.nodeId, time: node.ports.clock.wall(), hasSession: broker.hasSession })
  while (await pause(context, heartbeatIntervalMs))
}

export const eventsRoute = streamRoute({
  id: 'streamEvents',
  path: '/events',
  summary: 'Stream changes of the cluster',
  events: {
    heartbeat: described(heartbeatEvent, 'Sent every second. Missing heartbeats mean that the node is paused or unreachable.'),
    metadata: described(metadataEvent, "The offset of this node's metadata. Sent on connecting, and when the metadata changes."),
    throughput: described(
      throughputEvent,
      'Rates per second. Sent every 1 to 10 s, depending on the number of partitions, to users with DESCRIBE on the cluster.',
    ),
  },
  async open(context, _input, stream) {
    await Promise.all([
      publishHeartbeats(context, (event) => stream.publish('heartbeat', event)),
      publishMetadata(context, (event) => stream.publish('metadata', event)),
      publishThroughput(context, (event) => stream.publish('throughput', event)),
    ])
  },
})
