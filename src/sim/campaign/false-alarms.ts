import { evaluateHealth } from '../../admin/health/evaluate.ts'
import { readHealthState } from '../../admin/health/read-state.ts'
import { listSetAside } from '../../admin/set-aside/list.ts'
import { partitionName } from '../../base/units.ts'
import { hasOnlyMissedElections } from '../../broker/replicas/lost-records.ts'
import type { ClusterWorld, LogLine } from '../cluster-world.ts'
import { checkRule, Violation } from '../violation.ts'

/** The harm that a run's faults may have done so far. */
export interface Risks {
  /** The metadata may be older than the state of a broker. */
  readonly hasOlderMetadata: boolean
  /** The node that logged the line may hold committed records that are corrupt, or that their leader lacks. */
  readonly hasEndangeredRecords: boolean
}

/** D-3: a node reports a metadata conflict or sets records aside only with cause. Either needs an operator, so a false alarm is a failure. */
export function falseAlarmIn({ node, event, message }: LogLine, risks: Risks): Violation | null {
  if (event === 'metadata-conflict' && !risks.hasOlderMetadata)
    return new Violation('D-3', `node ${node} reports a conflict, but no metadata was lost: ${message}`)
  if (event === 'records-set-aside' && !risks.hasEndangeredRecords)
    return new Violation('D-3', `node ${node} sets records aside, but no committed record was at risk: ${message}`)
  return null
}

/**
 * D-3: corrupt and spare copies are set aside silently. In a cluster that has recovered without loss, all are replaced. Only after an
 * election without a replica's log may one stay, and `health` must then pass over it. @throws Violation
 */
export async function checkNothingIsSetAside(world: ClusterWorld): Promise<void> {
  const admin = world.admin()
  const { entries } = await world.run(listSetAside(admin))
  const left = entries.filter((it) => !it.isReplaced)
  const mayStay = left.every((it) => hasOnlyMissedElections(world.image(), it.topicId, it.partition, it.lastEpoch))
  const problems = left.length === 0 ? [] : evaluateHealth(await world.run(readHealthState(admin))).problems
  admin.close()
  const names = left.map((it) => `${partitionName(it.topic, it.partition)} (${it.reason})`).join(', ')
  const isHealthy = mayStay && !problems.some((it) => it.kind === 'set-aside-data')
  checkRule(isHealthy, 'D-3', () => `no committed record was lost, but health fails for set-aside logs: ${names}`)
}
