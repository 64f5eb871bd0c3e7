// Ranks the entries for a question. MiniSearch's own ranking adds up all matching terms, so it would reward an entry for each synonym
// of one word. Here, each part of the question counts once, with its best term.
import { partsOf } from './question.mjs'
import { camelCasePartsOf, isStopWord, lookUp, namesOf, stemOf, wordsOf } from './terms.mjs'

/** `b` is BM25's penalty for a long field. Many links to a section are no reason for one. */
const FIELDS = {
  title: { weight: 1.7, b: 0.5 },
  titles: { weight: 1.4, b: 0.5 },
  body: { weight: 1, b: 0.35 },
  links: { weight: 1.4, b: 0 },
}
/** The sum over the fields at which a term has half of its greatest strength. */
const HALF_STRENGTH = 2
const PART_WEIGHTS = { word: 1, vagueWord: 0.65, phrase: 1.8, name: 1.5 }
/** The loss of an entry that lacks all words of the question. */
const MISSING_WORDS_LOSS = 0.25

/** The first match applies. Guides have the weight 1. */
const PAGE_WEIGHTS = [
  [/\/CHANGELOG\b/, 0.5],
  // The steps for old releases touch every subject.
  [/\/operations\/upgrade\b.*#(from|to)-\d/, 0.5],
  [/\/(reference|project)\//, 0.75],
  [/\/concepts\//, 1.07],
]
/** The gain of a title whose words are all in the question. */
const TITLE_GAIN = 0.25
/** The same for a concept, if the question asks what something is. */
const DEFINITION_GAIN = 0.75
/** The factor for each better result from the same page, so that one page does not fill the first results. */
const SAME_PAGE = 0.9
const CANDIDATES = 50

/** BM25's inverse document frequency. */
const rarityOf = (index, count) => Math.log(1 + (index.documentCount - count + 0.5) / (count + 0.5))

/** How strongly each entry is about `term`, from 0 to 1. @returns {[id: string, strength: number][]} */
function strengthsOf(index, term) {
  const sums = new Map()
  for (const [field, { weight, b }] of Object.entries(FIELDS)) {
    const results = lookUp(index, term, { fields: [field], bm25: { k: 1.2, b, d: 0 } })
    // The score includes the rarity of this term in this field. That of the whole part replaces it.
    for (const { id, score } of results) sums.set(id, (sums.get(id) ?? 0) + (weight * score) / rarityOf(index, results.length))
  }
  return [...sums].map(([id, sum]) => [id, sum / (sum + HALF_STRENGTH)])
}

/** The score of each matching entry, reduced by the share of the question's words that it lacks. Rare words count more in both. */
function matchesOf(index, parts) {
  const matches = new Map()
  let allWords = 0
  for (const { kind, terms } of parts) {
    const best = new Map()
    for (const [term, worth] of terms)
      for (const [id, strength] of strengthsOf(index, term)) best.set(id, Math.max(best.get(id) ?? 0, worth * strength))
    if (best.size === 0) continue
    // The exponent is below 1 because the subject of a question is often a frequent word, such as "consumer".
    const weight = PART_WEIGHTS[kind] * rarityOf(index, best.size) ** 0.75
    const share = kind === 'phrase' || kind === 'name' ? 0 : weight
    allWords += share
    for (const [id, strength] of best) {
      const { sum, words } = matches.get(id) ?? { sum: 0, words: 0 }
      matches.set(id, { sum: sum + weight * strength, words: words + share })
    }
  }
  const lossOf = (words) => (allWords === 0 ? 0 : MISSING_WORDS_LOSS * (1 - words / allWords))
  return [...matches].map(([id, { sum, words }]) => ({ id, ...index.getStoredFields(id), score: sum * (1 - lossOf(words)) }))
}

const pageWeightOf = ({ id }) => PAGE_WEIGHTS.find(([pattern]) => pattern.test(id))?.[1] ?? 1

function entryWeightOf({ id, title, titles }, names) {
  if (id.includes('#item_')) return 0.88
  // The top of a page introduces its subject.
  if (!id.includes('#row_')) return titles.length === 0 ? 1.08 : 1
  // A row comes first for its whole name. Hundreds of names contain a word such as "offset", so single words count less.
  const isAsked = names.size > 0 && namesOf(title).some((name) => names.has(name))
  if (isAsked) return /\/(reference\/configuration|troubleshooting)\b/.test(id) ? 1.5 : 1.25
  return id.includes('/troubleshooting/') ? 1 : 0.8
}

function titleWeightOf({ id, title }, stems, question) {
  const gain = /^\s*what(['’]?s| is| are| does)\b/i.test(question) && id.includes('/concepts/') ? DEFINITION_GAIN : TITLE_GAIN
  const words = wordsOf(title)
    .flatMap(camelCasePartsOf)
    .filter((word) => !isStopWord(word))
  return 1 + (gain * words.filter((word) => stems.has(stemOf(word))).length) / Math.max(words.length, 1)
}

const weighted = (results, weightOf) => results.map((it) => ({ ...it, score: it.score * weightOf(it) })).sort((a, b) => b.score - a.score)

const pageOf = ({ id }) => id.split('#')[0]

/** A section contains the text of its items, so the two would be the same result twice. */
const isItemOf = (item, section) =>
  item.id.includes('#item_') && pageOf(item) === pageOf(section) && item.titles.join() === [...section.titles, section.title].join()

function varied(results) {
  const kept = []
  for (const result of results) if (!kept.some((it) => isItemOf(it, result) || isItemOf(result, it))) kept.push(result)
  return weighted(kept, (result) => SAME_PAGE ** kept.filter((it) => pageOf(it) === pageOf(result)).indexOf(result))
}

/** The dialog highlights the keys of `match`, also in an excerpt. A stem such as "retri" is not always the start of its words. */
function withMatch(result, stems) {
  const words = wordsOf([...result.titles, result.title].join(' ')).filter((word) => stems.has(stemOf(word)))
  const starts = [...stems].filter((stem) => stem.length > 4).map((stem) => stem.replace(/i$/, ''))
  return { ...result, match: Object.fromEntries([...words, ...starts].map((word) => [word, []])) }
}

/** @returns {{ id: string, title: string, titles: string[], match: object }[]} The best entries, in order. */
export function search(index, question) {
  const parts = partsOf(index, question)
  const terms = parts.flatMap((part) => part.terms.map(([term]) => term))
  const names = new Set(parts.flatMap((part) => (part.kind === 'name' ? part.terms.map(([term]) => term) : [])))
  const stems = new Set(terms.flatMap((term) => term.split(' ')).filter((stem) => !isStopWord(stem)))
  const candidates = weighted(matchesOf(index, parts), (it) => pageWeightOf(it) * entryWeightOf(it, names)).slice(0, CANDIDATES)
  return varied(weighted(candidates, (it) => titleWeightOf(it, stems, question))).map((it) => withMatch(it, stems))
}
