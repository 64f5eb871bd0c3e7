// All schemas of the build under test, and Kafka's own definitions of the same messages.
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { jarsComplete, jarsDirectory, kafkaVersion, root } from '../rig/peers.mjs'
import { textsOfJar } from './jar.mjs'

const built = process.env.ODRADEK_BUILT ?? join(root, 'dist')
/** @param {string[]} path */
export const load = (...path) => import(pathToFileURL(join(built, ...path)).href)

/** @param {string[]} directory */
async function schemasIn(...directory) {
  const found = []
  for (const file of readdirSync(join(built, ...directory)).sort()) {
    if (!file.endsWith('.js') || file.endsWith('.test.js')) continue
    const exported = await load(...directory, file)
    for (const value of Object.values(exported)) if (value?.validVersions !== undefined && value.fields !== undefined) found.push(value)
  }
  return found
}

/** Kafka's generator appends "Data" to the class names of requests, responses and headers. @param {string} name */
const javaName = (name) => (/(Request|Response|Header)$/.test(name) ? `${name}Data` : name)

/** Every schema, with the name of the class that Kafka generates for it. */
export async function allSchemas() {
  const { isKafkaApi } = await load('protocol', 'apis.js')
  const messages = (await schemasIn('protocol', 'messages')).filter((it) => isKafkaApi(it.apiKey))
  const records = await schemasIn('metadata', 'records')
  return [
    ...messages.map((schema) => ({ schema, javaClass: `org.apache.kafka.common.message.${javaName(schema.name)}` })),
    ...records.map((schema) => ({ schema, javaClass: `org.apache.kafka.common.metadata.${schema.name}` })),
  ]
}

const jars = ['kafka-clients', 'kafka-metadata'].map((name) => join(jarsDirectory(), `${name}-${kafkaVersion}.jar`))

/** The value for a test's `skip` option: false if the jars with the definitions are installed, otherwise the reason. */
export function withoutDefinitions() {
  if (jarsComplete() && jars.every((jar) => existsSync(jar))) return false
  return `needs the jars of Apache Kafka ${kafkaVersion}; run: node scripts/peers.mjs (requires Maven), or set KAFKA_JARS to their directory`
}

/** Kafka's definitions by name. They are JSON with comment lines. */
export function definitions() {
  const texts = jars.flatMap((jar) => [...textsOfJar(jar, (name) => /^common\/(message|metadata)\/\w+\.json$/.test(name)).values()])
  const parsed = texts.map((text) => JSON.parse(text.replace(/^\s*\/\/.*$/gm, '')))
  return new Map(parsed.map((definition) => [definition.name, definition]))
}

/** Converts a Kafka field name to camel case. @param {string} name */
export const ourName = (name) => name.replace(/^[A-Z]+(?=[A-Z][a-z])|^[A-Z]/, (head) => head.toLowerCase())
