import { Consumer, Producer, stringSerializers } from '@platformatic/kafka'
import { brokers, plan, runRoles, tls } from './roles.mjs'

const { username, password } = plan.login ?? {}
const client = { clientId: plan.name, bootstrapBrokers: brokers, ...(tls && { tls, sasl: { mechanism: 'PLAIN', username, password } }) }

runRoles({
  async openProducer(role, id) {
    const mode = { idempotent: role !== 'plain', ...(role === 'transactional' && { transactionalId: id }) }
    return new Producer({ ...client, serializers: stringSerializers, ...mode })
  },
  begin: (producer) => producer.beginTransaction(),
  send: (sender, message) => sender.send({ acks: -1, messages: [{ topic: plan.produced, ...message }] }),
  async consume(role, groupId, onValue) {
    const consumer = new Consumer({ ...client, groupId, ...(role === 'kip848' && { groupProtocol: 'consumer' }) })
    // The default mode ignores committed offsets.
    const stream = await consumer.consume({ topics: [plan.input], mode: 'committed' })
    // Without a listener, the error of one consumer would end the process, and with it the other roles.
    consumer.on('error', (error) => stream.destroy(error))
    for await (const message of stream) onValue(message.value)
  },
})
