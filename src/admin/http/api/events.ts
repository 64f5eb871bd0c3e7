// The event stream of a page.
import { once } from 'node:events'
import * as v from 'valibot'
import type { Millis } from '../../../base/units.ts'
import { type Feed, feed, pause } from './feed.ts'
import { type Shape, streamRoute } from './route.ts'
import { throughputFeed } from './throughput.ts'

const heartbeatIntervalMs: Millis = 1_000
/** Pages reload their data on each notification, so a burst of changes is reported at this interval. */
const metadataIntervalMs: Millis = 100

const metadataEvent = v.object({ offset: v.number() })
export type MetadataEvent = Shape<typeof metadataEvent>

const metadataFeed = feed({
  name: 'metadata',
  summary: "The offset of this node's metadata. Sent on connecting, and when the metadata changes.",
  data: metadataEvent,
  async start(context, publish) {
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
  },
})

const heartbeatEvent = v.object({
  nodeId: v.number(),
  time: v.number(),
  hasSession: v.pipe(v.boolean(), v.description('False if no controller responds to this broker, whose metadata may then be outdated.')),
})
export type HeartbeatEvent = Shape<typeof heartbeatEvent>

const heartbeatFeed = feed({
  name: 'heartbeat',
  summary: 'Sent every second. Missing heartbeats mean that the node is paused or unreachable.',
  data: heartbeatEvent,
  async start(context, publish) {
    const { node, broker } = context
    do publish({ nodeId: node.config.nodeId, time: node.ports.clock.wall(), hasSession: broker.hasSession })
    while (await pause(context, heartbeatIntervalMs))
  },
})

const feeds: readonly Feed[] = [heartbeatFeed, metadataFeed, throughputFeed]

export const eventsRoute = streamRoute({
  id: 'streamEvents',
  path: '/events',
  summary: 'Stream changes of the cluster',
  events: Object.fromEntries(feeds.map(({ name, summary, data }) => [name, v.pipe(data, v.description(summary))])),
  async open(context, _input, stream) {
    const running = feeds.map(async (it) => it.start(context, (data) => stream.publish(it.name, data)))
    await Promise.all([once(context.signal, 'abort'), ...running])
  },
})
