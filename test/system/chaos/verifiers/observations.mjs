/** Milliseconds on the system's monotonic clock, which Java's System.nanoTime also uses. */
export const nowMs = () => Number(process.hrtime.bigint() / 1000n) / 1000

/** The acknowledgements, errors and violations that the verifying clients observed in one round. */
export class Observations {
  constructor() {
    /** Key → acknowledgement times in ms, ascending. @type {Map<string, number[]>} */
    this.acks = new Map()
    /** @type {Map<string, number>} counts of retried errors, by client and message */
    this.errors = new Map()
    /** @type {{ at: number, text: string }[]} violations that no fault can excuse */
    this.problems = []
    /** @type {{ at: number, text: string }[]} the first occurrence of each error, for the event log */
    this.notes = []
  }

  /** @param {string} key */
  acked(key) {
    const times = this.acks.get(key)
    if (times === undefined) this.acks.set(key, [nowMs()])
    else times.push(nowMs())
  }

  /** @param {string} who @param {string} what */
  error(who, what) {
    const text = `${who}: ${what}`
    const count = this.errors.get(text) ?? 0
    if (count === 0) this.notes.push({ at: nowMs(), text })
    this.errors.set(text, count + 1)
  }

  /** @param {string} text */
  problem(text) {
    this.problems.push({ at: nowMs(), text })
  }
}
