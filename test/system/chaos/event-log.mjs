// A readable timeline of a round. It merges the injected faults, the nodes' logs and the clients' observations.
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { nowMs } from './verifiers/observations.mjs'

/** The shortest gap between acknowledgements that appears in the timeline. */
const reportedGapMs = 150
const line = /^\[(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d\.\d{3})\] (\w+) (.*)$/

/** @typedef {{ at: number, who: string, text: string }} TimelineEvent */

export class EventLog {
  /** @param {Awaited<ReturnType<typeof import('../../rig/cluster.mjs').startCluster>>} cluster */
  constructor(cluster) {
    this.cluster = cluster
    this.begin = nowMs()
    /** The offset from the wall clock to the monotonic clock. */
    this.shift = this.begin - Date.now()
    /** @type {TimelineEvent[]} */
    this.events = []
    this.logSizes = new Map(cluster.nodes.map((node) => [node.id, existsSync(node.logFile) ? statSync(node.logFile).size : 0]))
  }

  /** @param {string} text */
  log(text) {
    this.events.push({ at: nowMs(), who: 'fault', text })
  }

  /** The nodes' log lines since the start of the round. @returns {(TimelineEvent & { level: string })[]} */
  logged() {
    return this.cluster.nodes.flatMap((node) => {
      const text = existsSync(node.logFile) ? readFileSync(node.logFile).subarray(this.logSizes.get(node.id)).toString() : ''
      return text.split('\n').flatMap((each) => {
        const [, date, time, level = '', message = ''] = line.exec(each) ?? []
        if (date === undefined) return each.trim() === '' ? [] : [{ at: NaN, who: `node ${node.id}`, level: 'ERROR', text: each }]
        return [
          {
            at: Date.parse(`${date}T${time}Z`) + this.shift,
            who: `node ${node.id}`,
            level,
            text: level === 'INFO' ? message : `${level} ${message}`,
          },
        ]
      })
    })
  }

  /** @param {ReadonlyMap<string, readonly number[]>} acks @returns {TimelineEvent[]} */
  gaps(acks) {
    return [...acks].flatMap(([key, times]) =>
      times.flatMap((time, at) => {
        const next = times[at + 1]
        if (next === undefined || next - time < reportedGapMs) return []
        return [
          { at: time, who: key, text: 'last acknowledgement before a gap' },
          { at: next, who: key, text: `acknowledgements resumed after ${(next - time).toFixed(0)} ms` },
        ]
      }),
    )
  }

  /**
   * @param {import('./verifiers/observations.mjs').Observations} observations
   * @param {readonly string[]} head
   * @returns {string}
   */
  write(observations, head) {
    const seen = [
      ...observations.notes.map(({ at, text }) => ({ at, who: 'client', text: `(first) ${text}` })),
      ...observations.problems.map(({ at, text }) => ({ at, who: 'CLIENT', text })),
    ]
    const all = [...this.events, ...this.logged(), ...this.gaps(observations.acks), ...seen]
    // A stack trace line has no timestamp, so it takes that of the previous line
    let last = this.begin
    const placed = all.map((it) => ({ ...it, at: (last = Number.isNaN(it.at) ? last : it.at) })).sort((a, b) => a.at - b.at)
    const lines = placed.map(({ at, who, text }) => `${((at - this.begin) / 1000).toFixed(3).padStart(9)} s  ${who.padEnd(12)} ${text}`)
    const errors = [...observations.errors].map(([text, count]) => `${String(count).padStart(6)} × ${text}`)
    return [
      ...head,
      '',
      'Events (seconds since the start of the round):',
      ...lines,
      '',
      'Errors that clients retried:',
      ...errors,
      '',
    ].join('\n')
  }

  /** Writes the event log and the nodes' logs to a directory. @param {string} directory @param {string} text */
  save(directory, text) {
    mkdirSync(directory, { recursive: true })
    writeFileSync(join(directory, 'story.txt'), text)
    for (const node of this.cluster.nodes)
      if (existsSync(node.logFile)) writeFileSync(join(directory, `server-${node.id}.log`), readFileSync(node.logFile))
  }
}
