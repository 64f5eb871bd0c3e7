// Import this where a kafkajs consumer of the test's own process disconnects while brokers come and go.
//
// kafkajs 2.2.4 replaces its fetchers when the list of brokers changes, even if `disconnect` has been called meanwhile. Nothing stops the new
// ones, and their fetches return at once, so they block the event loop for good. A fetch that fails ends them. Other fetches are unchanged.
import kafkajs from 'kafkajs'
import Runner from 'kafkajs/src/consumer/runner.js'
import { until } from './processes.mjs'

const { fetch } = Runner.prototype
Runner.prototype.fetch = function (nodeId) {
  return this.running ? fetch.call(this, nodeId) : Promise.reject(new kafkajs.KafkaJSError('The consumer has stopped'))
}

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
