import type { StoreProblem } from '../../base/tls-settings.ts'
import type { NodeId } from '../../base/units.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'

/** A node's problems with its stores, for `health`. Listeners often share a store, so each cause is reported once. */
export function tlsFindings(nodeId: NodeId, problems: readonly StoreProblem[]): NodeFinding[] {
  return [...Map.groupBy(problems, (it) => `${it.isRefusal} ${it.message}`).values()].flatMap((group) => {
    if (group[0] === undefined) return []
    const { isRefusal, message: cause } = group[0]
    const node = `Node ${nodeId} (${group.map((it) => it.owner).join(', ')})`
    const message = isRefusal
      ? `${node} refused a changed certificate or trust store, and keeps the previous one. ${cause}. ` +
        'The node retries by itself. Do not restart it before then: a restart would load the refused file.'
      : `${node} uses a certificate that peers refuse. ${cause}. No restart is needed.`
    return [
      { kind: isRefusal ? 'certificate-refused' : 'certificate-unusable', message, nodes: [nodeId], partitions: [], isWarning: !isRefusal },
    ]
  })
}
