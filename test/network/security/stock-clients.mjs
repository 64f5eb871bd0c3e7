// One command for every stock client: produce a record to a secured listener, and return the value that a consumer reads at its offset.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { CommandProcess } from '../../rig/command-process.mjs'
import { Java } from '../../rig/java.mjs'
import '../../rig/kafkajs-guard.mjs'
import { franzBinary, oldPythonRequirements, python, pythonProgram } from '../../rig/peers.mjs'
import { temporaryDirectory } from '../../rig/processes.mjs'
import { keyPassword, storePassword } from './secured-node.mjs'

/**
 * @typedef {object} Command
 * @property {string} bootstrap
 * @property {'SSL' | 'SASL_SSL' | 'SASL_PLAINTEXT'} protocol
 * @property {string} topic
 * @property {string} value
 * @property {number} retryForMs how long Java and kafka-python try to connect; the other clients give up sooner
 * @property {string} [authority] a PEM file, like `certificate` and `key`
 * @property {string} [certificate]
 * @property {string} [key]
 * @property {string} [trustStore] a JKS file, like `keyStore`
 * @property {string} [keyStore]
 * @property {string} [mechanism]
 * @property {string} [username]
 * @property {string} [password]
 * @property {string} [token]
 */
/** @typedef {{ roundTrip: (command: Command) => Promise<string>, stop: () => Promise<void> }} Client */

const modules = 'org.apache.kafka.common.security'

/** The Java clients read their token from a file, which a system property must allow. */
export class JavaClient extends Java {
  constructor(tokenFile = join(temporaryDirectory('token'), 'token')) {
    super([`-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:${tokenFile}`])
    this.tokenFile = tokenFile
  }

  /** @param {Command} command */
  settings({ bootstrap, protocol, trustStore, keyStore, mechanism, username, password, token, retryForMs }) {
    const module = mechanism === 'PLAIN' ? 'plain.PlainLoginModule' : 'scram.ScramLoginModule'
    if (token !== undefined) writeFileSync(this.tokenFile, token)
    return {
      'bootstrap.servers': bootstrap,
      'security.protocol': protocol,
      'max.block.ms': retryForMs,
      'sasl.mechanism': mechanism,
      ...(trustStore && { 'ssl.truststore.location': trustStore, 'ssl.truststore.password': storePassword }),
      ...(keyStore && { 'ssl.keystore.location': keyStore, 'ssl.keystore.password': storePassword, 'ssl.key.password': keyPassword }),
      ...(password && { 'sasl.jaas.config': `${modules}.${module} required username="${username}" password="${password}";` }),
      ...(token && {
        'sasl.jaas.config': `${modules}.oauthbearer.OAuthBearerLoginModule required;`,
        'sasl.login.callback.handler.class': `${modules}.oauthbearer.OAuthBearerLoginCallbackHandler`,
        'sasl.oauthbearer.token.endpoint.url': `file:${this.tokenFile}`,
      }),
    }
  }

  /** @param {Command} command */
  roundTrip(command) {
    return this.run('roundTrip', { ...command, settings: this.settings(command) })
  }
}

/** @param {string[]} argv @returns {Client} */
function startProgram(argv) {
  const program = new CommandProcess(argv)
  return { roundTrip: (command) => program.run('roundTrip', command), stop: () => program.stop() }
}

export const startFranzGo = () => startProgram([franzBinary(), 'secured'])
export const startLibrdkafka = () => startProgram(pythonProgram('secured.py', 'confluent-kafka'))
export const startKafkaPython = () => startProgram(pythonProgram('secured.py', 'kafka-python'))
export const startOldKafkaPython = () => startProgram(pythonProgram('secured.py', 'kafka-python').with(0, python(oldPythonRequirements)))

/** @param {Command} command */
async function roundTripWithKafkajs({ bootstrap, topic, value, authority, certificate, key, mechanism, username, password, token }) {
  const read = (file) => file && readFileSync(file)
  const kafka = new kafkajs.Kafka({
    brokers: [bootstrap],
    ssl: authority && { ca: read(authority), cert: read(certificate), key: read(key) },
    sasl: mechanism && { mechanism: mechanism.toLowerCase(), username, password, oauthBearerProvider: async () => ({ value: token }) },
    connectionTimeout: 30_000,
    authenticationTimeout: 30_000,
    retry: { initialRetryTime: 20, retries: 3 },
    logLevel: kafkajs.logLevel.NOTHING,
  })
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 50, retry: { initialRetryTime: 100, retries: 8 } })
  try {
    await producer.connect()
    const [{ baseOffset }] = await producer.send({ topic, messages: [{ value }] })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    return await new Promise((resolve, reject) => {
      consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || reject(payload.error))
      const eachMessage = async ({ message }) => message.offset === baseOffset && resolve(String(message.value))
      consumer.run({ eachMessage }).catch(reject)
    })
  } finally {
    await Promise.all([producer.disconnect(), consumer.disconnect()])
  }
}

/** @returns {Client} */
export const startKafkajs = () => ({ roundTrip: roundTripWithKafkajs, stop: async () => {} })
