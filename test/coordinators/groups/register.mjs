// Checks that the operations on one committed offset (group, partition) are linearizable: some sequential order, with each operation
// between its request and its response, must explain all reads. (Herlihy and Wing's definition; Wing and Gong's search with Lowe's
// memoization.)
//
// A history is a list of operations:
//   { kind: 'write', value, begin, end }            acknowledged
//   { kind: 'write', value, begin, end: Infinity }  unknown outcome: it took effect once, at any time after `begin`, or never
//   { kind: 'read', value, begin, end }             completed
// Writes that certainly failed and reads without a response are left out. All times come from one clock.

/** @typedef {{ kind: 'write' | 'read', value: number, begin: number, end: number, by?: string }} Operation */

/** The value of a register that was never written. */
export const nothing = -1

/**
 * @param {readonly Operation[]} history
 * @returns {{ ok: true } | { ok: false, stuck: readonly Operation[], value: number }} On failure, `stuck` holds the candidate operations
 *   at the furthest point that the search reached, and `value` the register's value there
 */
export function linearizable(history, initial = nothing) {
  const completed = history.filter(({ end }) => end !== Infinity).sort((a, b) => a.begin - b.begin || a.end - b.end)
  const indeterminate = history.filter(({ kind, end }) => end === Infinity && kind === 'write').sort((a, b) => a.begin - b.begin)
  const search = new Search(completed, indeterminate, initial)
  return search.run()
}

/**
 * A search state. The completed operations before `low` and in `ahead` have been applied, and so have the indeterminate writes in `used`.
 */
class SearchState {
  /** @param {number} low @param {readonly number[]} ahead ascending @param {readonly number[]} used ascending @param {number} value */
  constructor(low, ahead, used, value) {
    this.low = low
    this.ahead = ahead
    this.used = used
    this.value = value
  }

  get key() {
    return `${this.low};${this.ahead.join()};${this.used.join()};${this.value}`
  }
}

class Search {
  /** @param {Operation[]} completed @param {Operation[]} indeterminate @param {number} initial */
  constructor(completed, indeterminate, initial) {
    this.completed = completed
    this.indeterminate = indeterminate
    /** @type {SearchState[]} */
    this.open = [new SearchState(0, [], [], initial)]
    this.seen = new Set()
    this.furthest = this.open[0]
  }

  run() {
    for (let state = this.open.pop(); state !== undefined; state = this.open.pop()) {
      const here = this.readAll(state)
      if (here.low >= this.completed.length) return { ok: /** @type {const} */ (true) }
      if (here.low + here.ahead.length > this.furthest.low + this.furthest.ahead.length) this.furthest = here
      if (this.seen.has(here.key)) continue
      this.seen.add(here.key)
      this.open.push(...this.next(here))
    }
    const stuck = this.candidates(this.furthest).map((index) => this.completed[index])
    return { ok: /** @type {const} */ (false), stuck, value: this.furthest.value }
  }

  /** The completed operations that may come next: no remaining operation ended before they began. @param {SearchState} state */
  candidates({ low, ahead }) {
    const found = []
    let ends = Infinity
    for (let index = low; index < this.completed.length && this.completed[index].begin <= ends; index += 1) {
      if (ahead.includes(index)) continue
      found.push(index)
      ends = Math.min(ends, this.completed[index].end)
    }
    return found.filter((index) => this.completed[index].begin <= ends)
  }

  /** Applies all candidate reads of the current value, which never rules out a valid order. @param {SearchState} state */
  readAll(state) {
    let here = state
    for (;;) {
      const read = this.candidates(here).find(
        (index) => this.completed[index].kind === 'read' && this.completed[index].value === here.value,
      )
      if (read === undefined) return here
      here = this.done(here, read, here.value)
    }
  }

  /** @param {SearchState} state @param {number} index @param {number} value @param {readonly number[]} [used] */
  done({ low, ahead, used: before }, index, value, used = before) {
    const all = [...ahead, index].sort((a, b) => a - b)
    let first = low
    while (all[0] === first) {
      all.shift()
      first += 1
    }
    return new SearchState(first, all, used, value)
  }

  /** @param {SearchState} state @returns {SearchState[]} */
  next(state) {
    return this.candidates(state).flatMap((index) => {
      const { kind, value, end } = this.completed[index]
      if (kind === 'write') return [this.done(state, index, value)]
      // An indeterminate write needs to take effect only when a read returns its value
      const source = this.indeterminate.findIndex((it, at) => it.value === value && it.begin <= end && !state.used.includes(at))
      if (source < 0) return []
      return [
        this.done(
          state,
          index,
          value,
          [...state.used, source].sort((a, b) => a - b),
        ),
      ]
    })
  }
}

/**
 * Describes commits and reads below an offset that was acknowledged before they began. Linearizability allows such a commit, but a consumer
 * that only moves forward never sends one.
 * @param {readonly Operation[]} history @returns {string[]}
 */
export function backwardSteps(history) {
  const ends = history.filter(({ kind, end }) => kind === 'write' && end !== Infinity).sort((a, b) => a.end - b.end)
  const begins = history.filter(({ end }) => end !== Infinity).sort((a, b) => a.begin - b.begin)
  const found = []
  let at = 0
  /** @type {Operation | undefined} */
  let highest
  for (const operation of begins) {
    for (; at < ends.length && ends[at].end < operation.begin; at += 1) {
      if (highest === undefined || ends[at].value > highest.value) highest = ends[at]
    }
    if (highest !== undefined && operation.value < highest.value)
      found.push(`a ${operation.kind} of ${operation.value}${origin(operation)} after ${highest.value}${origin(highest)} was acknowledged`)
  }
  return found
}

/** @param {Operation} operation */
const origin = ({ by, begin }) => ` (${by === undefined ? '' : `${by}, `}at ${begin})`
