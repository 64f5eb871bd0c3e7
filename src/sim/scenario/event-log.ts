import type { Millis, NodeId } from '../../base/units.ts'
import type { LogLine } from '../cluster-world.ts'

export type Actor = 'campaign' | 'fault' | 'cluster' | 'client' | 'node'

export interface LoggedEvent {
  readonly at: Millis
  readonly actor: Actor
  readonly text: string
  /** The nodes that logged the line, if `actor` is 'node'. */
  readonly nodes: readonly NodeId[]
  /** Appears only in the full timeline. */
  readonly isDetail: boolean
}

/** Log events that mark a change in the cluster's state. The others are details. */
const majorEvents: ReadonlySet<string> = new Set([
  'controller-elected',
  'became-leader',
  'log-directory-failed',
  'metadata-log-failed',
  'broker-fenced',
  'truncated',
  'unclean-recovery',
  'logs-compared',
  'logs-compared-partially',
  'records-set-aside',
  'metadata-conflict-ended',
  'replica-moves-started',
  'replica-moves-ended',
  'replica-repair-blocked',
])
const entriesMax = 100_000
/** Identical lines from several nodes within this interval are merged. */
const mergeWindowMs: Millis = 250

/** The readable event log of one run. */
export class EventLog {
  private readonly entries: LoggedEvent[] = []
  private readonly now: () => Millis

  constructor(now: () => Millis) {
    this.now = now
  }

  record(actor: Actor, text: string, isDetail = false): void {
    this.add({ at: this.now(), actor, text, nodes: [], isDetail })
  }

  onLine({ at, node, level, event, message }: LogLine): void {
    const isDetail = (level !== 'error' || event === 'append-failed') && !majorEvents.has(event)
    this.add({ at, actor: 'node', text: message, nodes: [node], isDetail })
  }

  private add(entry: LoggedEvent): void {
    if (this.entries.length < entriesMax) this.entries.push(entry)
  }

  /** The last `most` major events, such as faults, elections and errors. */
  brief(most = 60): string {
    const kept = merged(this.entries.filter((it) => !it.isDetail))
    const left = kept.length - most
    return [...(left > 0 ? [`  … ${left} earlier events`] : []), ...kept.slice(-most).map(lineOf)].join('\n')
  }

  /** All events in time order. */
  timeline(): string {
    return merged(this.entries).map(lineOf).join('\n')
  }
}

function merged(entries: readonly LoggedEvent[]): readonly LoggedEvent[] {
  const result: LoggedEvent[] = []
  const lastOf = new Map<string, number>()
  for (const entry of entries) {
    const index = lastOf.get(entry.text)
    const before = index === undefined ? undefined : result[index]
    if (index !== undefined && before !== undefined && entry.actor === 'node' && entry.at - before.at <= mergeWindowMs) {
      const nodes = [...new Set([...before.nodes, ...entry.nodes])].sort((a, b) => a - b)
      result[index] = { ...before, nodes, isDetail: before.isDetail && entry.isDetail }
      continue
    }
    if (entry.actor === 'node') lastOf.set(entry.text, result.length)
    result.push(entry)
  }
  return result
}

function lineOf({ at, actor, text, nodes }: LoggedEvent): string {
  const who = nodes.length === 0 ? '' : `${nodes.length === 1 ? 'node' : 'nodes'} ${nodes.join(', ')}: `
  return `${(at / 1000).toFixed(3).padStart(9)} s  ${actor.padEnd(8)}  ${who}${text}`
}
