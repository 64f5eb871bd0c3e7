// Reads the code samples of the manual, so that tests can run them.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './peers.mjs'

/** Returns a page's fenced blocks, each with its second-level heading and the text since the previous block. @param {string} page */
export function blocksOf(page) {
  let heading = ''
  return Array.from(readFileSync(join(root, page), 'utf8').matchAll(/(.*?)^```(\w*)\n(.*?)^```/gmsy), ([, lead, language, code]) => {
    heading = lead.match(/(?<=^## ).*/gm)?.at(-1) ?? heading
    return { heading, lead, language, code }
  })
}

/**
 * Returns the code blocks under a second-level heading, joined into one source text.
 * @param {string} page path from the repository root @param {string} heading
 * @param {string} language a regular expression; by default JavaScript and TypeScript
 */
export function samplesOf(page, heading, language = '[jt]s') {
  const blocks = blocksOf(page).filter((block) => block.heading === heading && new RegExp(`^${language}$`).test(block.language))
  assert.ok(blocks.length > 0, `${page} has no sample under the heading "${heading}"`)
  return blocks.map(({ code }) => code).join('\n')
}

/** Returns the lines of the first indented block after a line that starts with `lead`. @param {string} page @param {string} lead */
export function commandsOf(page, lead) {
  const lines = readFileSync(join(root, page), 'utf8').split('\n')
  const leadAt = lines.findIndex((line) => line.startsWith(lead))
  const from = lines.findIndex((line, at) => at > leadAt && line.startsWith('    '))
  assert.ok(leadAt >= 0 && from >= 0, `${page} has no commands after "${lead}"`)
  return lines.slice(from, lines.indexOf('', from)).map((line) => line.trim())
}
