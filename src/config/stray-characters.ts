// Characters that are pasted or typed in place of ASCII. They change the meaning of a name, and the reader cannot see it.
import { codePointHex } from '../base/log-text.ts'

const invisibleOrPunctuation = /(?![ \t\n\f\r])[\p{Cc}\p{Cf}\p{Z}\u2010-\u2015\u2212\u3001\u3002\uff01-\uff5e]/u.source
/** Cyrillic and Greek letters that look Latin count only next to a Latin one, so that words in those scripts are left alone. */
const letters = '[аеорсухіјѕАВЕКМНОРСТХοΑΒΕΙΚΜΝΟΡΤΧ]+'
export const strayCharacters = new RegExp(`${invisibleOrPunctuation}|(?<=[A-Za-z])${letters}|${letters}(?=[A-Za-z])`, 'gu')

export function firstStrayCharacter(text: string): string | undefined {
  return text.match(strayCharacters)?.[0]
}

/** For example, `the character U+00A0`. */
export function describeCharacter(character: string): string {
  return `the character U+${codePointHex(character)}`
}

/** The text that its author probably meant. It serves only to explain an error. */
export function asIntended(text: string): string {
  return text
    .normalize('NFKC')
    .replaceAll(/\p{Cf}/gu, '')
    .replaceAll(/[\p{Pd}\u2212]/gu, '-')
}
