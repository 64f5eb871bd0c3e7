import { brokerFamilies, clientStateFamilies, transactionFamilies } from './families/broker.ts'
import { controllerFamilies, quorumFamilies } from './families/controller.ts'
import { groupFamilies, topicFamilies } from './families/kafka-exporter.ts'
import { logFamilies } from './families/logs.ts'
import { mirrorFamilies } from './families/mirrors.ts'
import { replicaFamilies } from './families/replicas.ts'
import { connectionFamilies, requestFamilies } from './families/requests.ts'
import { scrapeFamilies } from './families/scrape.ts'
import { deadLetterFamilies, shareFamilies, shareGroupFamilies } from './families/share-groups.ts'
import { tieredStorageFamilies } from './families/tiered-storage.ts'
import { trafficFamilies } from './families/traffic.ts'
import { type FamilyGroup, familyGroup } from './family.ts'

/** Every family except Node's process metrics, in the order of the reference page. */
export const catalogue: readonly FamilyGroup[] = [
  familyGroup('Broker state', brokerFamilies),
  familyGroup('Replication', replicaFamilies),
  familyGroup('Traffic', trafficFamilies),
  familyGroup('Requests and saturation', requestFamilies),
  familyGroup('Connections', connectionFamilies),
  familyGroup('Logs and disks', logFamilies),
  familyGroup('Transactions', transactionFamilies),
  familyGroup('Client state', clientStateFamilies),
  familyGroup('Controller', controllerFamilies),
  familyGroup('Metadata quorum', quorumFamilies),
  familyGroup('Topics (kafka_exporter)', topicFamilies),
  familyGroup('Consumer groups', groupFamilies),
  familyGroup('Share and streams groups', shareGroupFamilies),
  familyGroup('Share-partitions and share sessions', shareFamilies),
  familyGroup('Dead-letter topics', deadLetterFamilies),
  familyGroup('Mirroring', mirrorFamilies),
  familyGroup('Tiered storage', tieredStorageFamilies),
  familyGroup('The scrape', scrapeFamilies),
]

const names = new Set(catalogue.flatMap(({ families }) => families.map(({ name }) => name)))

export function isFamilyName(name: string): boolean {
  return names.has(name)
}
