import type { NodeId } from '../../base/units.ts'
import type { ControllerTransition } from '../../metadata/recent-changes.ts'
import { degradationCauseText } from '../../protocol/degradations.ts'
import type { IncidentState } from './incident-state.ts'

export function partitionsText(count: number): string {
  return `${count.toLocaleString('en-US')} ${count === 1 ? 'partition' : 'partitions'}`
}

/** "broker 1", or "brokers 1, 2 and 3". */
export function brokersText(ids: Iterable<NodeId>): string {
  const sorted = [...new Set(ids)].sort((a, b) => a - b)
  return sorted.length === 1 ? `broker ${sorted.join()}` : `brokers ${sorted.slice(0, -1).join(', ')} and ${sorted.at(-1)}`
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

export function controllerText({ id, previousId }: ControllerTransition): string {
  if (id === null) return 'A new active controller was elected'
  if (id === previousId) return `Node ${id} was elected active controller again`
  return `Node ${id} became the active controller${previousId === null ? '' : ` in place of node ${previousId}`}`
}

export function titleOf(state: IncidentState): string {
  const outages = [...state.outages.values()]
  switch (state.kind) {
    case 'brokerLost':
      return `${capitalized(brokersText(outages.filter((it) => !it.isControlled).map((it) => it.id)))} lost`
    case 'controlledShutdown':
      return `Controlled ${outages.every((it) => it.isBack) ? 'restart' : 'shutdown'} of ${brokersText(state.outages.keys())}`
    case 'brokerDegraded':
      return `${capitalized(brokersText(state.degradations.keys()))} degraded`
    case 'isrShrink':
      return state.shrunkBrokers.size === 0 ? 'Partitions offline' : `${capitalized(brokersText(state.shrunkBrokers))} out of sync`
    case 'controllerChange':
      return 'Controller change'
    case 'leaderChange':
      return state.automaticMoves > 0 ? 'Automatic replica moves' : 'Leader change'
  }
}

export function summaryOf(state: IncidentState): string {
  const sentences = causesOf(state)
  if (state.quorumLoss !== null) sentences.unshift('the metadata quorum was lost, and no leader could be elected until it returned')
  if (state.controller !== null) sentences.push(controllerText(state.controller))
  // No sentence starts with a number, because the previous one may end with a node's id.
  const effects = [
    ...(state.moved.size > 0 ? [`leadership of ${partitionsText(state.moved.size)} moved`] : []),
    ...(state.wentOffline.size > 0 ? [`no replica could take over ${partitionsText(state.wentOffline.size)}`] : []),
  ]
  if (effects.length > 0) sentences.push(effects.join(', and '))
  if (state.electedUncleanly.size > 0) sentences.push(`acknowledged records of ${partitionsText(state.electedUncleanly.size)} may be lost`)
  if (state.automaticMoves > 0) sentences.push(`the controller reassigned ${partitionsText(state.automaticMoves)}`)
  return [...sentences, ...outcomeOf(state)].map((it) => `${capitalized(it)}.`).join(' ')
}

function causesOf({ outages, degradations, shrunkBrokers }: IncidentState): string[] {
  const lost = [...outages.values()].filter((it) => !it.isControlled).map((it) => it.id)
  const stopped = [...outages.keys()].filter((id) => !lost.includes(id))
  const lagging = [...shrunkBrokers].filter((id) => !outages.has(id) && !degradations.has(id))
  return [
    ...Array.from(degradations.values(), degradationCauseText),
    ...(lost.length > 0 ? [`the controller fenced ${brokersText(lost)}`] : []),
    ...(stopped.length > 0 ? [`${brokersText(stopped)} performed a controlled shutdown`] : []),
    ...(lagging.length > 0 ? [`${brokersText(lagging)} left an ISR without being fenced`] : []),
  ]
}

function outcomeOf({ offline, down, degraded, degradations, outOfSync, phases }: IncidentState): readonly string[] {
  const away = [...down.values()].filter((it) => !it.isBack).map((it) => it.id)
  if (offline.size > 0) return [`there is still no leader for ${partitionsText(offline.size)}`]
  if (away.length > 0) return [`${brokersText(away)} ${away.length === 1 ? 'is' : 'are'} still down`]
  if (degraded.size > 0) return [`${brokersText(degraded)} ${degraded.size === 1 ? 'is' : 'are'} still degraded`]
  if (outOfSync.size > 0) return [`replicas of ${partitionsText(outOfSync.size)} are still catching up`]
  if (down.size > 0) return [`${brokersText(down.keys())} ${down.size === 1 ? 'is' : 'are'} starting`]
  if (degradations.size > 0) return ['the degradation has ended, and the replicas are in sync']
  return phases.length > 0 ? ['the affected replicas are in sync again'] : []
}
