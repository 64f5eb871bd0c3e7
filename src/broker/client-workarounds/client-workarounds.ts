import type { MetricWriter } from '../../base/metrics/writer.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { BrokerHandlers, ClientWorkaround, WorkaroundContext } from './client-workaround.ts'
import { kafkajsRejoin } from './kafkajs/kafkajs-rejoin.ts'
import { kafkajsSingleMember } from './kafkajs/single-member.ts'
import { librdkafkaReconnect } from './librdkafka/librdkafka-reconnect.ts'
import { librdkafkaMovedCoordinator } from './librdkafka/moved-coordinator.ts'
import { KafkajsGateway } from './kafkajs/gateway.ts'
import { platformaticFailover } from './platformatic/platformatic-failover.ts'

interface WorkaroundEntry {
  readonly create: (context: WorkaroundContext) => ClientWorkaround
  readonly isEnabled: (config: ServerConfig) => boolean
}

const workarounds: readonly WorkaroundEntry[] = [
  // docs/build/other-clients.md describes each key. Later entries see a request first.
  { create: librdkafkaReconnect, isEnabled: (config) => config.librdkafkaReconnectEnable },
  { create: librdkafkaMovedCoordinator, isEnabled: (config) => config.librdkafkaReconnectEnable },
  { create: kafkajsSingleMember, isEnabled: (config) => config.kafkajsRejoinEnable },
  { create: kafkajsRejoin, isEnabled: (config) => config.kafkajsRejoinEnable },
  // It has no key, because it prevents the loss of acknowledged records.
  { create: (context) => new KafkajsGateway(context), isEnabled: () => true },
  { create: platformaticFailover, isEnabled: (config) => config.platformaticFailoverEnable },
]

/** All workarounds of one broker. A disabled workaround only reports its metrics. */
export class ClientWorkarounds {
  private readonly all: ClientWorkaround[] = []
  private readonly enabled: ClientWorkaround[] = []

  constructor(context: WorkaroundContext) {
    for (const { create, isEnabled } of workarounds) {
      const workaround = create(context)
      this.all.push(workaround)
      if (isEnabled(context.config)) this.enabled.push(workaround)
    }
  }

  wrap(handlers: BrokerHandlers): BrokerHandlers {
    let wrapped = handlers
    for (const workaround of this.enabled) wrapped = { ...wrapped, ...workaround.wrap(wrapped) }
    return wrapped
  }

  start(): void {
    for (const workaround of this.enabled) workaround.start?.()
  }

  stop(): void {
    for (const workaround of this.enabled) workaround.stop?.()
  }

  collectMetrics(writer: MetricWriter): void {
    for (const workaround of this.all) workaround.collectMetrics?.(writer)
  }
}
