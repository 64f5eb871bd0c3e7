// The rules of `npm run check` for the manual: its size, its links to contributors' pages, and the pages that code names.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join, relative, sep } from 'node:path'
import { anchorOf, anchorsOf, linksOf } from './markdown-links.mjs'

export const GENERATED_NOTE = '_Generated from the code by `npm run reference`. Do not edit._'
const GROWTH_PERCENT_MAX = 3
const PARTS = { userPages: 'The pages for users', internals: 'The internals and decisions' }

/** @typedef {Record<keyof typeof PARTS, number>} WordCounts */

/** @param {string} path from the root, with either kind of slash */
const isForContributors = (path) => /^docs\/(internals|decisions)\//.test(path.replaceAll(sep, '/'))

/** The words of the written pages, counted as by `wc -w`. @param {string} root @returns {WordCounts} */
export function wordCountsOf(root) {
  const counts = { userPages: 0, internals: 0 }
  for (const name of readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' }).filter((it) => it.endsWith('.md'))) {
    const text = readFileSync(join(root, 'docs', name), 'utf8')
    if (text.split(/\r?\n/).includes(GENERATED_NOTE)) continue
    counts[isForContributors(join('docs', name)) ? 'internals' : 'userPages'] += text.match(/\S+/g)?.length ?? 0
  }
  return counts
}

/** @param {WordCounts} counts @param {WordCounts} recorded */
export function sizeProblems(counts, recorded) {
  return Object.entries(PARTS).flatMap(([part, title]) => {
    const limit = Math.floor((recorded[part] * (100 + GROWTH_PERCENT_MAX)) / 100)
    if (counts[part] <= limit) return []
    return [
      `${title} have ${counts[part]} words. The limit is ${limit}, ${GROWTH_PERCENT_MAX}% above the count in scripts/manual-size.json.\n` +
        'Cut a repetition, or move a rule for maintainers beside its code. If a new subject needs the words, ' +
        'run "node scripts/manual-size.mjs --update", and say why in the commit.',
    ]
  })
}

/** The links of a user page into the internals or decisions. @param {string} root @param {string} name a Markdown file, from the root */
export function linksForContributors(root, name) {
  const isUserPage = /^(docs\/|examples\/|deploy\/|README|SECURITY|CHANGELOG)/.test(name) && !isForContributors(name)
  if (!isUserPage) return []
  const file = join(root, name)
  const section = name === 'docs/README.md' ? readFileSync(file, 'utf8').split(/\r?\n/).indexOf('## Internals') : -1
  return linksOf(file).filter(({ target, line }) => isForContributors(relative(root, target)) && (section === -1 || line <= section))
}

/**
 * The missing pages and sections that a source text names. A section is an anchor after the path, or a quoted heading and "in" before it.
 * @param {string} root @param {string} text
 */
export function brokenMentions(root, text) {
  const mentions = text.matchAll(/(?:"([^"\n]+)" in )?\b(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)
  return [...mentions].flatMap(({ 0: mention, 1: heading, 2: path, 3: anchor, index }) => {
    const file = join(root, path)
    const section = heading === undefined ? anchor : anchorOf(heading)
    const exists = existsSync(file) && (section === undefined || anchorsOf(file).includes(section))
    return exists ? [] : [{ mention, line: text.slice(0, index).split('\n').length }]
  })
}
