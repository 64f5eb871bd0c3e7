// `odradek/kafkajs`. The declarations of this file also serve CommonJS, so its public signature must not use imported types.
import { checkNodeVersion } from '../node/system/check-node-version.ts'
import type { Kafka, Producer, ProducerConfig } from './client-types.ts'
import { createProducer } from './producer.ts'

/**
 * Replaces `kafka.producer(config)` of kafkajs 2.2.4, with any Kafka-compatible broker. `send` and `sendBatch` resolve only when every
 * record is acknowledged, and the producer stays usable after a failed send, commit or abort.
 */
export function safeProducer<Config extends object, Result>(kafka: { producer(config?: Config): Result }, config?: NoInfer<Config>): Result
export function safeProducer(kafka: Kafka, config: ProducerConfig = {}): Producer {
  checkNodeVersion()
  if (typeof kafka?.producer !== 'function') throw new TypeError('safeProducer needs a Kafka client: safeProducer(new Kafka({ brokers }))')
  return createProducer(kafka, config)
}
