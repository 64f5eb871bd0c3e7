import { Kafka } from 'kafkajs'
import '../../../../rig/kafkajs-guard.mjs'
import { brokers, plan, runRoles, tls } from './roles.mjs'

// On a busy machine, even the first TLS handshake can outlast the default timeout of 1 s.
const kafka = new Kafka({ brokers, connectionTimeout: 10_000, ssl: tls, sasl: plan.login && { mechanism: 'plain', ...plan.login } })

runRoles({
  async openProducer(role, id) {
    const producer = kafka.producer({ idempotent: role !== 'plain', ...(role === 'transactional' && { transactionalId: id }) })
    await producer.connect()
    return producer
  },
  begin: (producer) => producer.transaction(),
  send: (sender, message) => sender.send({ topic: plan.produced, messages: [message] }),
  async consume(_role, groupId, onValue) {
    const consumer = kafka.consumer({ groupId })
    const crashed = new Promise((resolve) => consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || resolve(payload.error)))
    await consumer.connect()
    await consumer.subscribe({ topics: [plan.input] })
    await consumer.run({ eachMessage: async ({ message }) => onValue(message.value) })
    throw await crashed
  },
})
