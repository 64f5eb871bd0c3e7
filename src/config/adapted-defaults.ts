import { intMax } from './config-key.ts'
import { parseConnectionOverrides } from './listeners.ts'
import type { ConfigLayer, ReportProblem } from './primitives.ts'
import { ServerValues } from './server-values.ts'

/** Kafka's defaults have this ratio: 9000 ms to 2000 ms. */
const sessionPerHeartbeat = 4.5
const heartbeatsPerSession = 6
const lagTimePerFetchWait = 3

/** Returns the value that a key needs to be consistent with the other keys, given its default. */
type Adaptation = (values: ServerValues, standard: number) => number

const adaptations: Readonly<Record<string, Adaptation>> = {
  'broker.session.timeout.ms': (values, standard) => {
    const heartbeat = values.number('broker.heartbeat.interval.ms')
    return heartbeat * 2 > standard ? Math.min(intMax, Math.ceil(heartbeat * sessionPerHeartbeat)) : standard
  },
  'broker.heartbeat.interval.ms': (values, standard) => {
    const session = values.number('broker.session.timeout.ms')
    return standard * 2 > session ? Math.max(1, Math.floor(session / heartbeatsPerSession)) : standard
  },
  'replica.lag.time.max.ms': (values, standard) => Math.max(standard, values.number('replica.fetch.wait.max.ms') * lagTimePerFetchWait),
  'queued.max.request.bytes': (values, standard) => Math.max(standard, values.number('socket.request.max.bytes')),
  // A batch must fit in one segment.
  'offsets.topic.segment.bytes': (values, standard) => Math.max(standard, values.number('message.max.bytes')),
  'max.connections': (values, standard) => {
    const overrides = parseConnectionOverrides(values.text('max.connections.per.ip.overrides') ?? '')
    const perIp = values.has('max.connections.per.ip') ? values.number('max.connections.per.ip') : 0
    return Math.max(standard, perIp, ...('value' in overrides ? overrides.value.values() : []))
  },
}

/**
 * Some defaults differ from Kafka's, so they can conflict with a file that is valid for Kafka. Returns the layer with a consistent value for
 * each such key that it does not set.
 */
export function withAdaptedDefaults(layer: ConfigLayer): ConfigLayer {
  const values = new ServerValues(layer)
  const adapted = new Map(layer)
  for (const [name, adapt] of Object.entries(adaptations)) {
    if (layer.has(name)) continue
    const standard = values.number(name)
    const value = adapt(values, standard)
    if (value !== standard) adapted.set(name, String(value))
  }
  return adapted
}

/**
 * The controller enforces the session timeout, so on a node without that role it cannot follow the heartbeat interval. If the interval is
 * too long for a controller with the default timeout, returns the layer without it: extra heartbeats are harmless, and fencing is not.
 */
export function withSafeHeartbeat(layer: ConfigLayer, warn: ReportProblem): ConfigLayer {
  const [heartbeat, session] = ['broker.heartbeat.interval.ms', 'broker.session.timeout.ms']
  const values = new ServerValues(layer)
  const brokerOnly = values.list('process.roles').join() === 'broker'
  if (!brokerOnly || layer.has(session) || values.number(heartbeat) * 2 <= values.number(session)) return layer
  const reason = `it is too long for the controllers' default ${session} of ${values.number(session)}`
  warn(heartbeat, `is ignored, because ${reason}; to use it, set ${session} on the controllers and on this broker`)
  return new Map([...layer].filter(([name]) => name !== heartbeat))
}
