import { type NodeId, partitionName } from '../../base/units.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'
import { type ListedSetAside, reasonText } from '../../protocol/set-aside.ts'

const rangesNamedMax = 5

export interface UndecidedLog extends ListedSetAside {
  /** No acknowledged record is known to be at risk, so `health` passes. */
  readonly isWarning: boolean
}

/** One finding for each reason and severity. */
export function setAsideFindings(broker: NodeId, undecided: readonly UndecidedLog[]): NodeFinding[] {
  return [...Map.groupBy(undecided, (it) => it.isWarning)].flatMap(([isWarning, logs]) => findingsOf(broker, logs, isWarning))
}

function findingsOf(broker: NodeId, logs: readonly ListedSetAside[], isWarning: boolean): NodeFinding[] {
  return [...Map.groupBy(logs, (it) => it.reason)].map(([reason, own]) => {
    const ranges = own.slice(0, rangesNamedMax).map(rangeText).join(', ')
    const more = own.length > rangesNamedMax ? ` and ${own.length - rangesNamedMax} more` : ''
    return {
      kind: 'set-aside-data',
      message:
        `Broker ${broker} has set records aside (${ranges}${more}), because ${reasonText(reason)}. ` +
        'Run "odradek cluster set-aside list", and recover or discard them.',
      nodes: [broker],
      partitions: [...new Set(own.map((it) => partitionName(it.topic, it.partition)))],
      isWarning,
    }
  })
}

function rangeText({ topic, partition, startOffset, endOffset }: ListedSetAside): string {
  return `${partitionName(topic, partition)} offsets ${startOffset} to ${Math.max(startOffset, endOffset - 1)}`
}
