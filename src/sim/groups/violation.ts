/** A violated invariant. The message starts with the rule's id; README.md in this directory lists G-1 to G-9. */
export class Violation extends Error {
  override readonly name = 'Violation'
  readonly rule: Rule

  constructor(rule: Rule, text: string) {
    super(`${rule}: ${text}`)
    this.rule = rule
  }
}

export type Rule = 'G-1' | 'G-2' | 'G-3' | 'G-4' | 'G-5' | 'G-6' | 'G-7' | 'G-8' | 'G-9' | 'replay' | 'responses'

export function checkRule(condition: boolean, rule: Rule, text: () => string): asserts condition {
  if (!condition) throw new Violation(rule, text())
}
