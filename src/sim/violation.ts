/** An invariant was violated. `rule` is its id, such as REP-2, or the kind of anomaly. */
export class Violation extends Error {
  override readonly name = 'Violation'
  readonly rule: string

  constructor(rule: string, message: string) {
    super(`${rule}: ${message}`)
    this.rule = rule
  }
}

/** @throws Violation */
export function checkRule(condition: boolean, rule: string, message: () => string): asserts condition {
  if (!condition) throw new Violation(rule, message())
}
