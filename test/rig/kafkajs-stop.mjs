import './kafkajs-guard.mjs'
import { until } from './processes.mjs'

/**
 * A consumer that can be stopped soon after a crash. kafkajs ignores `disconnect` while it restarts, and then keeps its partitions.
 * @param {import('kafkajs').Kafka} kafka @param {import('kafkajs').ConsumerConfig} config
 */
export function stoppableConsumer(kafka, config) {
  let [isStopping, isRestarting] = [false, false]
  const restartOnFailure = async () => !isStopping
  const consumer = kafka.consumer({ ...config, retry: { ...config.retry, restartOnFailure } })
  consumer.on(consumer.events.CRASH, ({ payload }) => (isRestarting = payload.restart))
  consumer.on(consumer.events.GROUP_JOIN, () => (isRestarting = false))
  async function stop() {
    isStopping = true
    await until('kafkajs has restarted', () => !isRestarting, { timeoutMs: 120_000 })
    await consumer.disconnect()
  }
  return { consumer, stop }
}
