import { codePointHex } from '../base/log-text.ts'

/** Characters that word processors, web pages and input methods put in place of ASCII. */

const latinByLetter: ReadonlyMap<string, string> = new Map(
  Array.from('аеорсухіјѕАВЕКМНОРСТХοΑΒΕΙΚΜΝΟΡΤΧ', (letter, i) => [letter, 'aeopcyxijsABEKMHOPCTXoABEIKMNOPTX'.charAt(i)]),
)
const letters = `[${[...latinByLetter.keys()].join('')}]`
const invisible = /\p{Cf}|(?![\t\n\f\r])\p{Cc}/gu
const dashes = /[\u2010-\u2015\u2212]/gu
/** A Cyrillic or Greek letter counts only next to a Latin one, so that words in those scripts are left alone. */
const mixedScript = new RegExp(`(?<=[A-Za-z])${letters}+|${letters}+(?=[A-Za-z])`, 'gu')
const spacesAndFullWidth = /(?! )\p{Z}|[\uff01-\uff5e]/gu
const ideographicPunctuation = /[\u3001\u3002]/gu
const anyLookAlike = new RegExp(
  [invisible, dashes, mixedScript, spacesAndFullWidth, ideographicPunctuation].map((it) => it.source).join('|'),
  'u',
)

export function firstLookAlike(text: string): string | undefined {
  return anyLookAlike.exec(text)?.[0].match(/./su)?.[0]
}

/** Replaces each look-alike with the ASCII character that it resembles, and removes invisible characters. */
export function withoutLookAlikes(text: string): string {
  return text
    .replace(invisible, '')
    .replace(dashes, '-')
    .replace(spacesAndFullWidth, (it) => it.normalize('NFKC'))
    .replace(ideographicPunctuation, (it) => (it === '\u3001' ? ',' : '.'))
    .replace(mixedScript, (run) => Array.from(run, (it) => latinByLetter.get(it)).join(''))
}

const kinds: readonly (readonly [RegExp, string])[] = [
  [/\u00a0|\u202f/u, 'a no-break space'],
  [/\ufeff/u, 'a byte order mark'],
  [/\p{Z}/u, 'a non-ASCII space'],
  [/\p{Cf}/u, 'an invisible character'],
  [/\p{Cc}/u, 'a control character'],
  [/\p{Pd}|\u2212/u, 'a typographic dash'],
  [/\p{Pi}|\p{Pf}/u, 'a typographic quote'],
  [/[\uff01-\uff5e\u3001\u3002]/u, 'a full-width character'],
  [/\p{Script=Cyrillic}/u, 'a Cyrillic letter'],
  [/\p{Script=Greek}/u, 'a Greek letter'],
]

/** For example, `a no-break space (U+00A0)`. */
export function describeCharacter(character: string): string {
  const kind = kinds.find(([pattern]) => pattern.test(character))?.[1] ?? 'a non-ASCII character'
  return `${kind} (U+${codePointHex(character)})`
}
