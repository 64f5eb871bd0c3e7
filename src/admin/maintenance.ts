// Starts and ends the maintenance state of a broker (decision 0082).
import type { NodeId } from '../base/units.ts'
import { AlterOp, ResourceType } from '../config/alter.ts'
import { maintenanceKey } from '../config/tables/maintenance.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError, check } from '../network/client/admin-error.ts'
import { apis } from '../protocol/apis.ts'
import { type HealthState, isInMaintenance } from './health/cluster-state.ts'
import { describeLogs } from './log-dirs.ts'
import { restoreLeaders } from './nodes.ts'
import { awaitPropagation } from './propagation.ts'
import { metadataDelayMs, requireBroker } from './rebalance/rebalance.ts'
import { describeTopics, nameOf } from './topics.ts'

/** Puts the broker into maintenance and waits for the controller to move its leadership. Returns the partitions that it still leads. */
export async function startMaintenance(client: AdminClient, state: HealthState, id: NodeId): Promise<string[]> {
  await setMaintenance(client, state, id, true)
  const read = async () =>
    (await describeTopics(client, null)).flatMap(({ name, partitions }) =>
      partitions.filter((it) => it.leader === id).map((it) => ({ topic: name, ...it })),
    )
  const left = await client.retrying({ timeoutMs: metadataDelayMs }, read, (all) => all.some((it) => hasSuccessor(state, id, it.isr)))
  return left.map(nameOf)
}

export function hasSuccessor(state: HealthState, id: NodeId, isr: readonly NodeId[]): boolean {
  return isr.some((other) => other !== id && !isInMaintenance(state, other))
}

/** Also undoes a drain without a hold. Returns the number of leaderships that the broker took back. */
export async function endMaintenance(client: AdminClient, state: HealthState, id: NodeId): Promise<number> {
  requireController(state, id)
  if (isInMaintenance(state, id)) await setMaintenance(client, state, id, false)
  else requireBroker(state, id)
  return restoreLeaders(client, state, id)
}

/** Throws unless the broker's maintenance state can be changed. Returns a broker that accepts the request. */
export function checkMaintenance(state: HealthState, id: NodeId): NodeId {
  requireBroker(state, id)
  requireController(state, id)
  const unsupported = (cause: string): AdminError =>
    new AdminError(
      'UNSUPPORTED_VERSION',
      `Cannot change the maintenance state of broker ${id}: ${cause} Kafka. Replace that node first, or drain without --hold.`,
    )
  if (state.controllerReport === null) throw unsupported('the active controller would ignore it, because it runs')
  // The forwarding broker validates APPEND and SUBTRACT, so it must know the key too.
  const forwarder = state.brokers.find((it) => it.report !== undefined)
  if (forwarder === undefined) throw unsupported('every reachable broker runs')
  return forwarder.id
}

function requireController({ quorum }: HealthState, id: NodeId): void {
  if (quorum.kind !== 'unavailable') return
  throw new AdminError('NOT_CONTROLLER', `Cannot change the maintenance state of broker ${id}: the cluster has no active controller.`)
}

async function setMaintenance(client: AdminClient, state: HealthState, id: NodeId, isOn: boolean): Promise<void> {
  const configs = [{ name: maintenanceKey.name, configOperation: isOn ? AlterOp.APPEND : AlterOp.SUBTRACT, value: String(id) }]
  const body = { resources: [{ resourceType: ResourceType.BROKER, resourceName: '', configs }], validateOnly: false }
  const { responses } = await client.toBroker(checkMaintenance(state, id), apis.incrementalAlterConfigs, body, {
    errorCodes: (response) => response.responses.map((it) => it.errorCode),
  })
  for (const it of responses) check(it.errorCode, `change the maintenance state of broker ${id}`, it.errorMessage)
  await awaitPropagation(client, async (broker, attempt) => {
    const { report } = await describeLogs(client, broker, [], attempt)
    return report === undefined || report.brokersInMaintenance.includes(id) === isOn
  })
}
