import kafkajs from 'kafkajs'
import { connect } from 'odradek/client'
import { stoppableConsumer } from '../../rig/kafkajs-stop.mjs'
import { until } from '../../rig/processes.mjs'

let serviceCount = 0

/** One test's topic, group and clients on the shared cluster. The clients close when the test ends. */
export class Service {
  topic = `topic-${++serviceCount}`
  group = `group-${serviceCount}`
  clientId = `service-${serviceCount}`
  /** The values that `note` has received. */
  values = []
  /** The reports of odradek/client, and the crashes of kafkajs. */
  errors = []

  constructor(t, cluster, pair) {
    this.t = t
    this.cluster = cluster
    this.pair = pair
  }

  note = ({ value }) => void this.values.push(String(value))

  async noted(count) {
    await until(`${count} values are handled`, () => this.values.length >= count)
    return this.values
  }

  /** Writes a record for each value, without either client. */
  fill(values, partition = 0, topic = this.topic) {
    return this.cluster.produce(
      topic,
      Array.from(values, (value) => ({ value, partition })),
    )
  }

  async stored(describe = (it) => String(it.value), topic = this.topic) {
    return (await this.cluster.records(topic, { isolationLevel: 'read_committed' })).map(describe)
  }

  committed(offset, partition = 0) {
    return this.cluster.waitForCommittedOffset(this.group, this.topic, partition, offset)
  }

  async addTopic(suffix) {
    await this.cluster.createTopic(`${this.topic}.${suffix}`, { partitions: 1 })
    return `${this.topic}.${suffix}`
  }

  kafka(options) {
    const defaults = { logLevel: kafkajs.logLevel.NOTHING, connectionTimeout: 10_000 }
    return new kafkajs.Kafka({ brokers: this.cluster.bootstrapServers, clientId: this.clientId, ...defaults, ...options })
  }

  async opened(connectable) {
    this.t.after(() => connectable.disconnect())
    await connectable.connect()
    return connectable
  }

  oldProducer(options, kafka = this.kafka()) {
    return this.opened(kafka.producer(options))
  }

  async oldSend(messages, options) {
    return (await this.oldProducer(options)).send({ topic: this.topic, messages })
  }

  /** A subscribed kafkajs consumer, which does not run yet. */
  async oldConsumer({ topics = [this.topic], fromBeginning = true, ...options } = {}, kafka = this.kafka()) {
    const { consumer, stop } = stoppableConsumer(kafka, { groupId: this.group, maxWaitTimeInMs: 100, heartbeatInterval: 200, ...options })
    this.t.after(stop)
    consumer.on(consumer.events.CRASH, ({ payload }) => this.errors.push(payload.error))
    await consumer.connect()
    await consumer.subscribe({ topics, fromBeginning })
    return consumer
  }

  /** @param {(message: any, payload: any) => unknown} handler */
  async oldConsume(options, handler = this.note) {
    const consumer = await this.oldConsumer(options)
    await consumer.run({
      eachMessage: async (payload) => {
        await handler(payload.message, payload)
      },
    })
    return consumer
  }

  async client(options) {
    const onError = (error) => this.errors.push(error)
    const client = await connect({ bootstrapServers: this.cluster.bootstrapServers, clientId: this.clientId, onError, ...options })
    this.t.after(() => client.close())
    return client
  }

  async send(records, options) {
    return (await this.client(options)).send(this.topic, records)
  }

  /** @param {(record: any, context: any) => unknown} handler */
  async consume(options, handler = this.note) {
    return (await this.client()).consume({ group: this.group, topics: [this.topic], ...options }, handler)
  }
}

/** Steps that work with either client. They get a function that starts a consumer with the given handler. */
export function withBothConsumers(steps, oldOptions, options) {
  return {
    kafkajs: (s) => steps(s, (handler) => s.oldConsume(oldOptions, handler)),
    odradek: (s) => steps(s, (handler) => s.consume(options, handler)),
  }
}

/** Steps that work with either client. They get a function that sends an array of messages. */
export function withBothProducers(steps, oldOptions, options) {
  return {
    kafkajs: (s) => steps(s, (messages) => s.oldSend(messages, oldOptions)),
    odradek: (s) => steps(s, (messages) => s.send(messages, options)),
  }
}
