import type { NodeId } from '../base/units.ts'
import { PrivateField } from '../protocol/private-field.ts'
import { array, bool, type Tagged } from '../protocol/schema.ts'

/**
 * The evidence for a comparison of logs, kept while a partition cannot commit (decision 0013). Unlike the ELR, the lists outlast a power
 * loss, and nobody leads on their word alone. They are empty unless the topic is durable.
 */
export interface LastIsr {
  /** The replicas that have every committed or acknowledged record, unless their disk has lost fsynced data. */
  readonly complete: readonly NodeId[]
  /**
   * Like `complete`, without proof: they left an ISR whose leader sent no further heartbeat. Or the leader has revoked their eligibility,
   * so they may lack records with acks=1.
   */
  readonly presumed: readonly NodeId[]
  /** The last ISR member may have lost data. Set only in a metadata version without a last known ELR. */
  readonly isInDoubt: boolean
}

export const noLastIsr: LastIsr = { complete: [], presumed: [], isInDoubt: false }

export const lastIsrField = new PrivateField('LastIsr', {
  complete: array('0+', 'int32'),
  presumed: array('0+', 'int32'),
  isInDoubt: bool('0+'),
})

export function membersOf({ complete, presumed }: LastIsr): readonly NodeId[] {
  return presumed.length === 0 ? complete : [...complete, ...presumed]
}

export function isEmptyLastIsr({ complete, presumed, isInDoubt }: LastIsr): boolean {
  return complete.length + presumed.length === 0 && !isInDoubt
}

/** Every record of the partition repeats the field, so a change by Kafka clears it. */
export function lastIsrTag(lastIsr: LastIsr, others: Tagged = {}): Tagged {
  return isEmptyLastIsr(lastIsr) ? others : lastIsrField.write(lastIsr, others)
}

export function lastIsrIn(record: Tagged): LastIsr {
  const found = lastIsrField.read(record)
  return found === null ? noLastIsr : { complete: found.complete, presumed: found.presumed, isInDoubt: found.isInDoubt }
}
