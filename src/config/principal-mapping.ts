import { compileReplacement, isInvalid } from '../base/regex.ts'

/** Maps the subject of a certificate to a user name. Returns null if no rule matches. */
export type PrincipalMapper = (subject: string) => string | null

const rulePattern = /\s*(?:DEFAULT\s*|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?)[^,]*|)(?:,|$)/y

/** Parses `ssl.principal.mapping.rules` (SslPrincipalMapper). The first rule whose pattern matches the whole subject applies. */
export function parsePrincipalMapping(text: string): { readonly value: PrincipalMapper } | { readonly problem: string } {
  const rules: PrincipalMapper[] = []
  for (let at = 0; at < text.length;) {
    rulePattern.lastIndex = at
    const match = rulePattern.exec(text)
    if (match === null) return { problem: `'${text.slice(at).trim()}' does not start with DEFAULT or RULE:pattern/replacement/[LU]` }
    const [rule, pattern, replacement = '', letterCase] = match
    at += rule.length
    if (pattern === undefined) {
      if (rule.includes('DEFAULT')) rules.push((subject) => subject)
      continue
    }
    const regex = compileReplacement(pattern, replacement)
    if (isInvalid(regex)) return { problem: `the pattern '${pattern}' is not a valid RE2 regular expression: ${regex.description}` }
    rules.push((subject) => {
      if (!regex.matches(subject)) return null
      const name = regex.replaceAll(subject)
      return letterCase === 'L' ? name.toLowerCase() : letterCase === 'U' ? name.toUpperCase() : name
    })
  }
  return { value: (subject) => rules.reduce<string | null>((name, rule) => name ?? rule(subject), null) }
}
