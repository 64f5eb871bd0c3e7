const lengthMax = 10_000
const characters = ['a', 'A', '1', ...Array.from({ length: 0x500 }, (_, at) => String.fromCharCode(0x20 + at))]
/** A character class, an escape, the start of a group, a quantifier or one character. */
const token = /\[(?:\\.|[^\]\\])*\]|\\(?:[pPu]\{[^}]*\}|u\w{4}|x\w{2}|.)|\((?:\?(?:<?[:=!]|<\w+>))?|(?:[*+?]|\{\d+,?\d*\})\??|./gsu

/** A text that probably matches. It takes first alternatives, ignores assertions, and repeats as close to `repeats` times as allowed. */
export function patternSample(pattern: string, repeats: number): string {
  const tokens = Array.from(pattern.matchAll(token), ([it]) => it).reverse()
  function group(): string {
    const atoms: string[] = []
    let firstAlternative: string | undefined
    for (let next = tokens.pop(); next !== undefined && next !== ')'; next = tokens.pop()) {
      if (next === '|') firstAlternative ??= atoms.join('')
      else if (/^\(.*[=!]/.test(next)) group()
      else if (next.startsWith('(')) atoms.push(group())
      else if (/^[*+?{]/.test(next)) atoms.push(repeated(atoms.pop() ?? '', next, repeats))
      else atoms.push(matchOf(next))
    }
    return firstAlternative ?? atoms.join('')
  }
  return group()
}

function repeated(text: string, quantifier: string, repeats: number): string {
  const range = { '*': '{0,}', '+': '{1,}', '?': '{0,1}' }[quantifier.charAt(0)] ?? quantifier
  const [min, max = min] = range.replace(/[{}?]/g, '').split(',')
  return text.repeat(Math.min(Math.max(Number(min), repeats), Number(max || Infinity), lengthMax / (text.length || 1)))
}

function matchOf(atom: string): string {
  if (/^(?:[$^]|\\[bBk\d])/.test(atom)) return ''
  const matcher = new RegExp(atom, 'u')
  return characters.concat(Array.from(atom)).find((it) => matcher.test(it)) ?? ''
}
