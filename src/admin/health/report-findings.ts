// The problems and warnings that follow from the nodes' health reports. Pure.
import type { NodeId } from '../../base/units.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'
import type { BrokerState, HealthState } from './cluster-state.ts'
import type { Problem, ProblemKind } from './problem.ts'

/** The findings that nodes have worded themselves, each once. One from a later release has the kind `other`. */
export function nodeFindings(state: HealthState, { isWarning }: { readonly isWarning: boolean }, kinds: readonly ProblemKind[]): Problem[] {
  const all = [state.controllerReport, ...state.brokers.map((it) => it.report)].flatMap((it) => it?.findings ?? [])
  const distinct = new Map(all.filter((it) => it.isWarning === isWarning).map((it) => [identityOf(it), it]))
  return [...distinct.values()].map(({ kind, message, nodes, partitions }) => ({
    kind: kinds.find((it) => it === kind) ?? 'other',
    message,
    nodes,
    partitions,
  }))
}

/** The duration in the message about a hung directory can differ between the brokers that report it. A node's threads name different listeners. */
function identityOf({ kind, nodes, message }: NodeFinding): string {
  if (kind.startsWith('certificate-')) return message.replace(/\(.*?\)/, '')
  return kind === 'directory-hung' ? `${kind} ${nodes.join()}` : message
}

/** Every broker passes on the controller's findings, so the degraded broker itself need not respond. */
export function isDegraded(brokers: readonly BrokerState[], id: NodeId): boolean {
  return brokers.flatMap((it) => it.report?.findings ?? []).some((it) => it.kind === 'broker-degraded' && it.nodes.includes(id))
}

export function maintenanceWarnings({ brokers, partitions, controllerReport }: HealthState): Problem[] {
  return brokers
    .filter((it) => it.inMaintenance === true)
    .map(({ id }) => {
      const leaders = partitions.filter((it) => it.leader === id).length
      const leading = leaders === 0 ? '' : `, but still leads ${leaders} of its partitions`
      const message =
        controllerReport === null
          ? `Broker ${id} is in maintenance, but the active controller ignores that. Upgrade the controllers.`
          : `Broker ${id} is in maintenance${leading}. End the maintenance with "odradek node undrain ${id}".`
      return { kind: 'maintenance', nodes: [id], message, partitions: [] }
    })
}

/** One finding for each node and certificate. An expired trust anchor stays a warning, because nodes and Java clients still accept it. */
export function certificateFindings({ brokers, quorum, controllerReport }: HealthState): Problem[] {
  const nodes = quorum.kind === 'unavailable' ? brokers : [...brokers, { id: quorum.leader, report: controllerReport }]
  const uses = nodes.flatMap(({ id, report }) => report?.certificates.map((it) => ({ id, ...it })) ?? [])
  return [...Map.groupBy(uses, (it) => `${it.id} ${it.expiresAt} ${it.isTrustAnchor} ${it.subject}`).values()].flatMap((group) => {
    if (group[0] === undefined) return []
    const { id, subject, expiresAt, isExpired, isTrustAnchor } = group[0]
    const owners = [...new Set(group.map((it) => it.owner))].join(', ')
    const date = `${isExpired ? 'expired' : 'expires'} on ${new Date(expiresAt).toISOString()}`
    const remedy = `Replace it in the ${isTrustAnchor ? 'trust' : 'key'} store; no restart is needed.`
    const message = `On node ${id} (${owners}), the certificate of ${JSON.stringify(subject)} ${date}. ${remedy}`
    return { kind: isExpired && !isTrustAnchor ? 'certificate-expired' : 'certificate-expiring', nodes: [id], message, partitions: [] }
  })
}
