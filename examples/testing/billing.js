// The application under test. It reads orders and writes one invoice for each.
import { Kafka, logLevel } from 'kafkajs'
import { safeProducer } from 'odradek/kafkajs'

/** Starts the service, and returns a function that stops it. */
export async function startBilling(brokers) {
  const kafka = new Kafka({ clientId: 'billing', brokers, logLevel: logLevel.NOTHING })
  const producer = safeProducer(kafka, { idempotent: true })
  // A kafkajs consumer that uses up its retries restarts, and then waits for its old session to expire.
  const failover = { retry: { retries: 1, initialRetryTime: 100 }, sessionTimeout: 2000, heartbeatInterval: 200 }
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100, ...failover })
  await producer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({
    async eachMessage({ message }) {
      const { quantity, price } = JSON.parse(message.value)
      await producer.send({ topic: 'invoices', messages: [{ key: message.key, value: JSON.stringify({ total: quantity * price }) }] })
    },
  })
  return async () => {
    // kafkajs can block the process if it disconnects just after a broker has left. Once it starts a fetch, that risk has passed.
    await new Promise((resolve) => consumer.on(consumer.events.FETCH_START, resolve))
    await consumer.disconnect()
    await producer.disconnect()
  }
}
