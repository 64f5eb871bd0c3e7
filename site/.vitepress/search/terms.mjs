// Turns text into the terms of the search index. The build applies this to the pages, and the browser to the question.
import { stemmer } from 'stemmer'
import { SYNONYMS } from './synonyms.mjs'

/**
 * Stems that the rules get wrong: "container" is not a form of "contain", and "lost" is one of "lose". `orders` is the samples' topic.
 * A reader's "message" is nearly always a record, so a synonym's lower worth would favour the wrong pages.
 */
const IRREGULAR = {
  container: 'container containers',
  die: 'dies died dying',
  expir: 'expiry',
  fail: 'failure failures',
  fast: 'faster',
  hang: 'hung',
  https: 'https',
  keep: 'kept',
  listener: 'listener listeners',
  lose: 'lost loss losses',
  not: 'cannot never unable',
  orders: 'orders',
  record: 'message messages msg',
  recov: 'recovery',
  replic: 'replica replicas',
  send: 'sent',
  setting: 'setting settings',
  slow: 'slower slowly',
  write: 'wrote written',
}
const stems = new Map(Object.entries(IRREGULAR).flatMap(([stem, words]) => words.split(' ').map((word) => [word, stem])))

export function stemOf(word) {
  const lowerCase = word.toLowerCase()
  if (!stems.has(lowerCase)) stems.set(lowerCase, stemmer(lowerCase))
  return stems.get(lowerCase)
}

/** They count only within a phrase of the synonyms, such as "how long". */
const STOP_WORDS = new Set(
  `about also am and any are as at be been being best but by can could did do does doing for from get getting go goes going got had happen
  happens has have how i if in into is it its just know like me mean means much need now of on or please possible really see should so some
  still than that their them then there these they this to usage use using via want was way we were what when where which while who why
  will with would you`.split(/\s+/),
)

export const isStopWord = (word) => STOP_WORDS.has(word.toLowerCase())

/** Without articles, so that "add a broker" and "add broker" are the same phrase. */
export const wordsOf = (text) =>
  text
    .replaceAll(/\b(ca|wo|do|does|did|is|are|was|has|have|could)n['’]?t\b/gi, 'not')
    .replaceAll(/['’](s|m|re|ve)\b|&#?\w+;|\b(a|an|the|my|your|our)\b/gi, ' ')
    .match(/[\p{L}\p{N}]+/gu) ?? []

export const camelCasePartsOf = (word) => word.split(/(?<=[a-z])(?=[A-Z])/)

/** Names such as min.insync.replicas, NOT_ENOUGH_REPLICAS, node-started and bootstrapServers. The = distinguishes them from words. */
export const namesOf = (text) =>
  (text.match(/\b[A-Za-z\d]+(?:[._-][A-Za-z\d]+)+|\b[a-z]+[A-Z]\w*/g) ?? []).map((name) => `=${name.toLowerCase()}`)

const termsOfList = (list) => list.split(', ').map((phrase) => wordsOf(phrase).map(stemOf).join(' '))

/** The manual's terms for each term that a reader may type. @type {Map<string, string[]>} */
export const synonyms = new Map()
for (const [typed, written] of SYNONYMS.map((lists) => lists.map(termsOfList)))
  for (const term of typed) synonyms.set(term, [...(synonyms.get(term) ?? []), ...written])

/** The phrases of the synonyms, by their first stem. */
const phrases = new Map()
for (const phrase of new Set([...synonyms].flat(2))) {
  const parts = phrase.split(' ')
  if (parts.length > 1) phrases.set(parts[0], [...(phrases.get(parts[0]) ?? []), parts])
}

/** Finds the phrases of the synonyms in `words`. The index has no positions, so each of them is a term of its own. */
export function phrasesOf(words) {
  return words.flatMap((word, start) =>
    (phrases.get(stemOf(word)) ?? [])
      .filter((parts) => parts.every((part, offset) => part === stemOf(words[start + offset] ?? '')))
      .map((parts) => ({ term: parts.join(' '), start, end: start + parts.length })),
  )
}

function termsOf(text) {
  const words = wordsOf(text)
  const parts = words.flatMap(camelCasePartsOf)
  const camelCaseWords = words.filter((word) => /[a-z][A-Z]/.test(word))
  const significant = [...parts, ...camelCaseWords].filter((word) => !isStopWord(word))
  return [...significant.map(stemOf), ...phrasesOf(parts).map(({ term }) => term), ...namesOf(text)]
}

export const indexOptions = {
  fields: ['title', 'titles', 'body', 'links'],
  storeFields: ['title', 'titles'],
  // VitePress passes only an entry's id, titles and text to the index, so the text has two parts.
  extractField: (entry, field) => entry.text[field] ?? entry[field],
  tokenize: termsOf,
  processTerm: (term) => term,
}

/** Looks up one term as it is. */
export const lookUp = (index, term, options) => index.search(term, { tokenize: () => [term], ...options })
