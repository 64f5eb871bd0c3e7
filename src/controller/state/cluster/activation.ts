import type { Log } from '../../../base/ports.ts'
import type { MetadataRecord } from '../../../metadata/record-types.ts'
import { describeLevels, ELR_VERSION, METADATA_VERSION, unsupportedLevels } from '../../../metadata/supported-features.ts'
import { isFrozen } from '../../../metadata/timeline.ts'
import { maybeRemoveStoredDurability } from '../configs/stored-durability.ts'
import { addClusterMinIsr } from '../configs/stored-min-isr.ts'
import { strengthenQueueParts } from '../configs/queue-settings.ts'
import type { ControllerState, RecordBatch } from '../state.ts'

/**
 * The first records of a new active controller (ActivationRecordsGenerator). It aborts an open metadata transaction. In an empty log it
 * writes the bootstrap records, and the cluster-level `min.insync.replicas` that ELR needs. The records form one atomic batch,
 * so they need no transaction.
 *
 * Throws, which stops the process, if the cluster has a level that the running release does not implement. Kafka adds a voter without
 * checking.
 */
export function activate(state: ControllerState, bootstrap: readonly MetadataRecord[] | null, out: RecordBatch, log?: Log): void {
  const unsupported = unsupportedLevels(state.image.features.finalized)
  if (unsupported.length > 0) {
    throw new Error(
      `The cluster has ${describeLevels(unsupported)}, which Odradek does not support. Run Kafka on this controller, or remove it from the quorum.`,
    )
  }
  if (state.image.inTransaction) out.add('abortTransaction', { reason: 'Controller failover' })
  else if (!isFrozen(state.image)) strengthenQueueParts(state, out)
  if (state.image.isEmpty) addBootstrapRecords(state, bootstrap ?? [], out)
  if (!isFrozen(state.image)) maybeRemoveStoredDurability(state, out, log)
}

function addBootstrapRecords(state: ControllerState, records: readonly MetadataRecord[], out: RecordBatch): void {
  if (!records.some((record) => record.type === 'featureLevel' && record.message.name === METADATA_VERSION)) {
    out.add('featureLevel', { name: METADATA_VERSION, featureLevel: state.settings.bootstrapMetadataVersion })
  }
  out.records.push(...records)
  if (records.some(({ type, message }) => type === 'featureLevel' && message.name === ELR_VERSION && message.featureLevel > 0)) {
    addClusterMinIsr(state, out)
  }
}
