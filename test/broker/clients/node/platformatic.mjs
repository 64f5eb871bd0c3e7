// The application of @platformatic/kafka.
import { Consumer, Producer, stringSerializers } from '@platformatic/kafka'
import { brokers, plan, runRoles } from './roles.mjs'

const client = { clientId: 'application', bootstrapBrokers: brokers }
const createProducer = (options = {}) => new Producer({ ...client, serializers: stringSerializers, ...options })
// send() ignores the constructor's `acks`.
const send = (sender, topic, messages) => sender.send({ acks: -1, messages: messages.map((message) => ({ topic, ...message })) })

async function consume(consumer, onRecord, options = {}) {
  const stream = await consumer.consume({ topics: [plan.input], mode: 'committed', fallbackMode: 'earliest', ...options })
  // Without a listener, the error of one consumer would end the process, and with it the other roles.
  consumer.on('error', (error) => stream.destroy(error))
  for await (const message of stream) onRecord(message)
}

runRoles({
  async openProducer() {
    const producer = createProducer()
    return (messages) => send(producer, plan.produced, messages)
  },
  consume: (onRecord) => consume(new Consumer({ ...client, groupId: plan.group }), onRecord),
  createCopier() {
    // By default, the client claims producer id 0 and epoch 0, and is fenced if the transactional id has been used before.
    const producer = createProducer({ producerId: -1n, producerEpoch: -1, idempotent: true, transactionalId: plan.transactionalId })
    const consumer = new Consumer({ ...client, groupId: plan.copyGroup })
    return {
      begin: () => producer.beginTransaction(),
      consume: (onRecord) => consume(consumer, onRecord, { autocommit: false }),
      async commit(transaction, messages, last) {
        await send(transaction, plan.copied, messages)
        await transaction.addConsumer(consumer)
        for (const message of last) await transaction.addOffset(message)
        await transaction.commit()
      },
      close: () => Promise.allSettled([consumer, producer].map(async (it) => it.close(true))),
    }
  },
})
