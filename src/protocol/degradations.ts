import type { Millis, NodeId } from '../base/units.ts'
import type { NodeFinding } from './health-fields.ts'
import { PrivateField } from './private-field.ts'
import { int32, string, structs, type Tagged } from './schema.ts'

export const degradationCauses = ['slow-disk', 'slow-link', 'starved-cpu', 'stalls', 'broken-link'] as const
export type DegradationCause = (typeof degradationCauses)[number]

const outcomeTexts = {
  demoted: 'It is demoted until it recovers',
  needed: 'It is not demoted, because its partitions have too few other in-sync replicas',
  limit: 'It is not demoted, because another broker is',
} as const
export type DegradationOutcome = keyof typeof outcomeTexts

/** The active controller's finding that one broker is much worse than its peers (decision 0072). */
export interface Degradation {
  readonly broker: NodeId
  readonly cause: DegradationCause
  /** The path of the slow directory, or the brokers at the other ends of the links, as in `1,3`. Empty for the other causes. */
  readonly subject: string
  /** The latency of a write, of a round trip or of the event loop. For `stalls`, the exclusion time; 0 for `broken-link`. */
  readonly figureMs: Millis
  /** The same latency on the other brokers. */
  readonly peersMs: Millis
  readonly outcome: DegradationOutcome
}

/** Whether the cause was found by comparing latencies. */
export function isSlowness({ cause }: Degradation): boolean {
  return cause !== 'stalls' && cause !== 'broken-link'
}

/** In a BrokerHeartbeat response: all degraded brokers. In a request: the slow ones from the last response. */
export const degradationsPrivateField = new PrivateField('Degradations', {
  degradations: structs('0+', {
    broker: int32('0+'),
    cause: string('0+'),
    subject: string('0+'),
    figureMs: int32('0+'),
    peersMs: int32('0+'),
    outcome: string('0+'),
  }),
})

/** To be spread into a message. It keeps the fields of `others`, and adds nothing if the list is empty. */
export function degradationsField(degradations: readonly Degradation[], others: Tagged = {}): Tagged {
  return degradations.length === 0 ? others : degradationsPrivateField.write({ degradations }, others)
}

/** Omits the entries that only a later release understands. */
export function degradationsOf(message: Tagged): readonly Degradation[] {
  return (degradationsPrivateField.read(message)?.degradations ?? []).flatMap(
    ({ broker, cause: name, subject, figureMs, peersMs, outcome }) => {
      const cause = degradationCauses.find((it) => it === name)
      return cause !== undefined && isOutcome(outcome) ? [{ broker, cause, subject, figureMs, peersMs, outcome }] : []
    },
  )
}

function isOutcome(text: string): text is DegradationOutcome {
  return Object.hasOwn(outcomeTexts, text)
}

/** The cause with its figures, the outcome and the remedy, in three sentences. */
export function describeDegradation(degradation: Degradation): string {
  return `${degradationCauseText(degradation)}. ${outcomeTexts[degradation.outcome]}. Check ${textsOf(degradation).suspect}.`
}

/** The first sentence of `describeDegradation`, without its full stop. */
export function degradationCauseText(degradation: Degradation): string {
  return `Broker ${degradation.broker} ${textsOf(degradation).finding}`
}

/** It fails `health` whatever the outcome: a demoted broker costs redundancy, and any other one slows its clients. */
export function degradationFinding(degradation: Degradation): NodeFinding {
  return {
    kind: 'broker-degraded',
    message: describeDegradation(degradation),
    nodes: [degradation.broker],
    partitions: [],
    isWarning: false,
  }
}

function textsOf({ cause, subject, figureMs, peersMs }: Degradation) {
  const figures = `${figureMs} ms, against ${peersMs} ms for its peers`
  const peers = `${subject.includes(',') ? 'brokers' : 'broker'} ${subject}`
  const [finding, suspect] = {
    'slow-disk': [`has a slow disk: a write to ${subject} takes ${figures}`, 'the disk'],
    'slow-link': [`has a slow or lossy link: a round trip to ${peers} takes ${figures}`, 'its network'],
    'starved-cpu': [`is short of CPU time: its work waits for ${figures}`, 'its CPU limit and the other processes on its machine'],
    stalls: [`has stalled repeatedly, and must run for ${figureMs} ms without a stall`, 'its disks, memory and CPU'],
    'broken-link': [`has a broken link with ${peers}`, 'the network, the firewall and advertised.listeners'],
  }[cause]
  return { finding, suspect }
}
