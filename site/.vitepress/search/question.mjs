// Divides a question into its parts: words, phrases and names. Several terms of the index can match one part.
import { camelCasePartsOf, isStopWord, lookUp, namesOf, phrasesOf, stemOf, synonyms, wordsOf } from './terms.mjs'

/** The worth of a match, if that of the typed term is 1. */
const SYNONYM_WORTH = 0.88
const GUESS_WORTH = 0.7

/** These words say little about a question's subject, although few entries have them. */
const VAGUE_STEMS = new Set(
  `after again all another back before check down enable find give good help keep let make many more new no not off one only other out over
  put right run same set show start take too try turn up without work`
    .split(/\s+/)
    .map(stemOf),
)

const isKnown = (index, term) => synonyms.has(term) || lookUp(index, term).length > 0

/** Completes an unfinished term, or else corrects a typo. Only unknown terms are guessed, because similar words displace exact matches. */
function guessesOf(index, term) {
  if (isKnown(index, term)) return []
  const edits = term.startsWith('=') ? [] : [1, 2].filter((count) => term.length > 1 + 2 * count)
  for (const options of [{ prefix: true }, ...edits.map((fuzzy) => ({ fuzzy }))]) {
    const terms = lookUp(index, term, { prefix: false, ...options }).flatMap((result) => result.terms)
    if (terms.length > 0) return [...new Set(terms)].filter((it) => !it.includes(' ')).slice(0, 20)
  }
  return []
}

/** The variable KAFKA_LOG_DIRS stands for the setting log.dirs. */
const settingOf = (name) => name.replace(/^=kafka_(?:cfg_)?(.*)/, (_, rest) => `=${rest.replaceAll('_', '.')}`)

/** @returns {{ kind: 'word' | 'vagueWord' | 'phrase' | 'name', terms: [term: string, worth: number][] }[]} */
export function partsOf(index, question) {
  const words = wordsOf(question).flatMap((word) => (isKnown(index, stemOf(word)) ? [word] : camelCasePartsOf(word)))
  const typed = new Set(words.map(stemOf))
  // Otherwise the title "Consumer" would match both words of "consumer receives".
  const synonymsOf = (term) =>
    (synonyms.get(term) ?? []).filter((it) => term.includes(' ') || !typed.has(it)).map((it) => [it, SYNONYM_WORTH])
  const termsOf = (term) => [[term, 1], ...synonymsOf(term), ...guessesOf(index, term).map((it) => [it, GUESS_WORTH])]

  const phrases = phrasesOf(words).filter(({ term }) => synonyms.has(term))
  const parts = phrases.map(({ term }) => ({ kind: 'phrase', terms: termsOf(term) }))
  for (const [position, word] of words.entries()) {
    if (isStopWord(word)) continue
    const ofPhrases = phrases.filter(({ start, end }) => start <= position && position < end).flatMap(({ term }) => synonymsOf(term))
    parts.push({ kind: VAGUE_STEMS.has(stemOf(word)) ? 'vagueWord' : 'word', terms: [...termsOf(stemOf(word)), ...ofPhrases] })
  }
  for (const name of namesOf(question)) {
    const isName = !name.includes('-') || !/\s/.test(question.trim())
    if (isName) parts.push({ kind: 'name', terms: [...termsOf(name), [settingOf(name), 1]] })
    // Within a sentence, "read-only" is a phrase rather than the name of an event. A phrase of the synonyms is already a part.
    else if (!synonyms.has(wordsOf(name).map(stemOf).join(' '))) parts.push({ kind: 'phrase', terms: [[name, 1]] })
  }
  return parts
}
