// Restored records keep their timestamps. Brokers of this release count retention from the restore, but others would delete them at once.
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasKafkaDefaults } from '../kafka-defaults.ts'
import { check, hasCode } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { abbreviated } from '../abbreviated.ts'
import type { Finding } from './findings.ts'

/** Whether a topic with these settings deletes records by their age. A missing setting has its default. */
export function expiresByAge(settings: ReadonlyMap<string, string | null>): boolean {
  return (settings.get('cleanup.policy') ?? 'delete').includes('delete') && Number(settings.get('retention.ms') ?? 0) >= 0
}

/** `topics` are the new topics that expire by age. */
export async function retentionFindings(client: AdminClient, topics: readonly string[]): Promise<Finding[]> {
  if (topics.length === 0) return []
  const ids = (await client.metadata([])).brokers.map((it) => it.nodeId)
  const verdicts = await Promise.all(ids.map((id) => countsFromTimestamps(client, id)))
  const brokers = ids.filter((_, at) => verdicts[at])
  if (brokers.length === 0) return []
  const cause = `Broker ${brokers.join(', ')} runs Kafka or Odradek 0.8, and would delete restored records with old timestamps from ${abbreviated(topics)}.`
  return [{ kind: 'retention', isRefusal: true, cause, remedy: 'Upgrade all brokers first, or pass -c retention.ms=-1.' }]
}

async function countsFromTimestamps(client: AdminClient, brokerId: number): Promise<boolean> {
  try {
    const { errorCode, release } = await client.toBroker(brokerId, apis.describeRelease, { includeControllers: false })
    check(errorCode, `read the release of broker ${brokerId}`)
    return hasKafkaDefaults(release)
  } catch (error) {
    if (hasCode(error, 'UNSUPPORTED_VERSION')) return true
    throw error
  }
}
