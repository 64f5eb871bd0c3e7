// Registries check the patterns of a JSON schema with java.util.regex, whose syntax is wider than that of JavaScript's `u` flag.

const anchors = new Map([
  ['\\A', '^'],
  ['\\z', '$'],
  ['\\Z', '(?=(?:\\r\\n|[\\n\\r\\x85\\u2028\\u2029])?$)'],
])

/** The members of each character class. */
const classes = new Map([
  ['\\a', '\\x07'],
  ['\\e', '\\x1b'],
  ['\\h', '\\t\\u180e\\p{Zs}'],
  ['\\p{Alnum}', 'A-Za-z0-9'],
  ['\\p{Alpha}', 'A-Za-z'],
  ['\\p{Blank}', ' \\t'],
  ['\\p{Cntrl}', '\\x00-\\x1f\\x7f'],
  ['\\p{Digit}', '0-9'],
  ['\\p{Graph}', '!-~'],
  ['\\p{Lower}', 'a-z'],
  ['\\p{Print}', ' -~'],
  ['\\p{Punct}', '!-/:-@\\[-`{-~'],
  ['\\p{Space}', ' \\t-\\r'],
  ['\\p{Upper}', 'A-Z'],
  ['\\p{XDigit}', '0-9A-Fa-f'],
])

/** A quotation, an escape, a repetition count, an intersection or one character. */
const tokens = /\\Q.*?(?:\\E|$)|\\[pPxu]\{[^}]*\}|\\[pP]?.|\{\d+,?\d*\}|&&|./gsu

/** A pattern that is valid already, or that has no translation, is returned unchanged. */
export function toJavaScriptPattern(pattern: string): string {
  if (isValid(pattern)) return pattern
  let translated = ''
  let isInClass = false
  let previous = ''
  // Python and Go write a named group as (?P<name>).
  for (const [token] of pattern.replaceAll('(?P<', '(?<').matchAll(tokens)) {
    // JavaScript would read Java's nested classes and intersections as plain characters.
    if (isInClass && (token === '[' || token === '&&')) return pattern
    const isLiteral = isInClass ? token === '-' && /^\\[dhpsw]/i.test(previous) : token === ']' || token === '}'
    translated += isLiteral ? quoted(token) : translateToken(token, isInClass)
    if (token === '[' || token === ']') isInClass = token === '['
    previous = token
  }
  return isValid(translated) ? translated : pattern
}

function translateToken(token: string, isInClass: boolean): string {
  const members = classes.get(token)
  if (members !== undefined) return isInClass ? members : `[${members}]`
  if (token.startsWith('\\Q')) return quoted(token.slice(2).replace(/\\E$/, ''))
  if (/^\\[^A-Za-z\d]/.test(token)) return quoted(token.slice(1))
  const [, escape, property] = /^(\\[pP])\{?(?:Is)?(\w+)\}?$/.exec(token) ?? []
  if (property !== undefined) return `${escape}{${isValid(`\\p{${property}}`) ? '' : 'Script='}${property}}`
  return anchors.get(token) ?? token.replace('\\x{', '\\u{')
}

function quoted(text: string): string {
  return text.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&').replaceAll('-', '\\x2d')
}

function isValid(pattern: string): boolean {
  try {
    RegExp(pattern, 'u')
    return true
  } catch {
    return false
  }
}
