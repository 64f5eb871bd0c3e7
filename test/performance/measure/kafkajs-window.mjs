// Counts the acknowledged records that kafkajs loses when brokers are killed, on listeners with and without leader aliases.
//   node test/performance/measure/kafkajs-window.mjs [kills]
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import { safeProducer } from 'odradek/kafkajs'
import { startCluster } from 'odradek/testing'

const kills = Number(process.argv[2] ?? 10)
const config = { 'odradek.kafkajs.producer.guard.enable': true }
const setups = {
  'guard off': {},
  plaintext: { config },
  'TLS with an IPv4 address': { config, secure: true },
}

/** Sends six keyed records in each call, without a break, so that a call is in flight at every kill. */
async function produce(producer, topic, signal) {
  const acknowledged = []
  await producer.connect()
  for (let call = 0; !signal.aborted; call += 1) {
    const values = Array.from({ length: 6 }, (_, at) => `${call}.${at}`)
    await producer.send({ topic, messages: values.map((value) => ({ key: value, value })) }).then(
      () => acknowledged.push(...values),
      () => sleep(100),
    )
  }
  await producer.disconnect()
  return acknowledged
}

for (const [name, options] of Object.entries(setups)) {
  const cluster = await startCluster({ brokers: 3, ...options })
  const kafka = new kafkajs.Kafka({ brokers: cluster.bootstrapServers, logLevel: kafkajs.logLevel.NOTHING, ...cluster.admin?.kafkajs })
  const totals = { unmodified: { acknowledged: 0, lost: 0 }, wrapped: { acknowledged: 0, lost: 0 } }
  for (let kill = 0; kill < kills; kill += 1) {
    // A new topic has leaders on all brokers.
    for (const kind of Object.keys(totals)) await cluster.createTopic(`${kind}-${kill}`, { partitions: 6 })
    const runs = Object.entries({ unmodified: kafka.producer(), wrapped: safeProducer(kafka) }).map(async ([kind, producer]) => {
      const acknowledged = await produce(producer, `${kind}-${kill}`, AbortSignal.timeout(1500))
      const stored = new Set((await cluster.records(`${kind}-${kill}`)).map((it) => String(it.value)))
      totals[kind].acknowledged += acknowledged.length
      totals[kind].lost += acknowledged.filter((it) => !stored.has(it)).length
    })
    await sleep(1000)
    await cluster.broker(1 + (kill % 3)).kill()
    await Promise.all(runs)
    await cluster.heal()
  }
  console.log(`${name}, ${kills} kills: ${JSON.stringify(totals)}`)
  await cluster.stop()
}
