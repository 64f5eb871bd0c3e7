// The parts that all compatibility checks share: their results, a bound on their work, and the handling of recursive schemas.
import { LimitError } from '../traversal.ts'

const stepsMax = 2_000_000
/** For each pair of subschemas. Shared subschemas would otherwise multiply the problems at every level. */
const problemsKeptMax = 40

export interface Problem {
  /** Leads from the compared value to the part that differs, such as `.lines[].price`. */
  readonly path: string
  readonly reason: string
}

export function problem(reason: string): Problem[] {
  return [{ path: '', reason }]
}

export function within(step: string, problems: readonly Problem[]): Problem[] {
  return problems.map(({ path, reason }) => ({ path: step + path, reason }))
}

/** Counts steps instead of time, so that every broker reaches the same verdict. */
export class Budget {
  private steps = 0

  spend(steps = 1): void {
    this.steps += steps
    if (this.steps > stepsMax) throw new LimitError(`the comparison takes more than ${stepsMax} steps`)
  }
}

/** Caches comparisons. One that meets itself again assumes success, which is sound because data is finite. */
export class Verdicts {
  private readonly ids = new Map<object, number>()
  private readonly results = new Map<string, readonly Problem[]>()
  /** The keys of the successes that may depend on an unfinished comparison. */
  private readonly provisional: string[] = []
  private readonly reused = new Set<string>()

  of(schemas: readonly object[], compare: () => readonly Problem[]): readonly Problem[] {
    for (const it of schemas) if (!this.ids.has(it)) this.ids.set(it, this.ids.size)
    const key = schemas.map((it) => this.ids.get(it)).join()
    const known = this.results.get(key)
    if (known !== undefined) {
      this.reused.add(key)
      return known
    }
    const start = this.provisional.length
    this.results.set(key, [])
    const problems = compare().slice(0, problemsKeptMax)
    if (problems.length === 0) this.provisional.push(key)
    else if (this.reused.has(key)) for (const it of this.provisional.splice(start)) this.results.delete(it)
    this.results.set(key, problems)
    return problems
  }
}
