// Reports a listener that refuses every token. No probe or restart check uses this: a provider's outage must not stop password clients.
import { brokerFamilies } from '../../base/metrics/families/broker.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import type { NodeId } from '../../base/units.ts'
import { printable } from '../../base/log-text.ts'
import type { SaslListener } from '../../network/server/sasl-listener.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'

type SaslListeners = ReadonlyMap<string, SaslListener>

export function signingKeyFindings(nodeId: NodeId, listeners: SaslListeners): NodeFinding[] {
  return tokenListeners(listeners).flatMap(({ listener, problem }) => {
    if (problem === null) return []
    const message =
      `Broker ${nodeId} has no signing keys, so listener ${listener} refuses every token: ${printable(problem)}. ` +
      'Check that the broker reaches the identity provider.'
    return [{ kind: 'signing-keys-missing', message, nodes: [nodeId], partitions: [], isWarning: false }]
  })
}

export function collectSigningKeys(writer: MetricWriter, listeners: SaslListeners): void {
  for (const { listener, problem } of tokenListeners(listeners))
    writer.add(brokerFamilies.signingKeysMissing, Number(problem !== null), labels({ listener }))
}

function tokenListeners(listeners: SaslListeners): { listener: string; problem: string | null }[] {
  return [...listeners].flatMap(([listener, sasl]) =>
    sasl.mechanisms().flatMap((it) => (it.keysProblem === undefined ? [] : [{ listener, problem: it.keysProblem() }])),
  )
}
