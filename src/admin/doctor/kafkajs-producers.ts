import { quoted } from '../../base/log-text.ts'
import type { NodeId } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { kafkajsProducersField } from '../../protocol/health-fields.ts'
import type { Finding } from './findings.ts'

/** A broker that has this key can list the producers. */
export const kafkajsWorkaroundKey = 'odradek.kafkajs.rejoin.enable'
const namedProducersMax = 5

/** Warns of the kafkajs producers that these brokers cannot protect (decision 0114). Rejects with AdminError. */
export async function kafkajsProducerFindings(client: AdminClient, brokerIds: readonly NodeId[]): Promise<readonly Finding[]> {
  const request = { topics: [], ...kafkajsProducersField.write({ producers: [] }) }
  const responses = await Promise.all(brokerIds.map((id) => client.toBroker(id, apis.describeLogDirs, request)))
  for (const { errorCode } of responses) check(errorCode, 'list the kafkajs producers')
  const producers = responses.flatMap((it) => kafkajsProducersField.read(it)?.producers ?? [])
  const names = [...new Set(producers.map(({ clientId, host }) => `${quoted(clientId)} at ${host}`))].toSorted()
  if (names.length === 0) return []
  const list = names.slice(0, namedProducersMax).join(', ') + (names.length > namedProducersMax ? ' and others' : '')
  const message = `These producers probably use kafkajs, judging by their requests: ${list}. With idempotent: true or allowAutoTopicCreation: false, kafkajs can lose records when it retries a send() to several partitions.`
  const remedy = 'If they do, create them with safeProducer() from odradek/kafkajs, or use @confluentinc/kafka-javascript.'
  return [{ level: 'warning', code: 'kafkajs-producers', brokerId: null, message, remedy }]
}
