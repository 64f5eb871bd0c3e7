// Divides a page into the entries of the search index: its sections, and the table rows that explain a setting, metric, option or error.
import { anchorOf } from '../../scripts/lib/markdown-links.mjs'

const HEADING = /<h(\d) id="([^"]+)"[^>]*>(.*?)<a class="header-anchor".*?<\/h\1>/
const ANCHORED_ROW = /<tr id="([^"]+)">(.*?)<\/td>(.*?)<\/tr>/gs

const textOf = (html) => html.replaceAll(/<[^>]*>/g, '').trim()

/** Gives an anchor to each table row that starts with code, so that a result opens at the row instead of the top of a long table. */
export function anchorRows(markdown) {
  markdown.core.ruler.push('anchor-rows', ({ tokens }) => {
    const used = new Set()
    for (const [index, token] of tokens.entries()) {
      if (token.type !== 'tr_open' || tokens[index + 1].type !== 'td_open') continue
      const [first] = tokens[index + 2].children
      if (first?.type !== 'code_inline') continue
      const name = `row_${anchorOf(first.content.replaceAll('.', '-'))}`
      let id = name
      for (let repeat = 1; used.has(id); repeat++) id = `${name}-${repeat}`
      used.add(id)
      token.attrSet('id', id)
    }
  })
}

/** @param {string} html @returns {Generator<{ anchor: string, titles: string[], text: string }>} */
export function* searchEntriesOf(html) {
  const parts = html.split(HEADING).slice(1)
  const headings = []
  while (parts.length > 0) {
    const [level, anchor, heading, body] = parts.splice(0, 4)
    headings.length = level - 1
    headings.push(textOf(heading))
    const titles = headings.filter(Boolean)
    yield { anchor, titles, text: textOf(body.replaceAll(ANCHORED_ROW, '').replaceAll(/<span class="lang">\w*/g, '')) }
    for (const [, id, name, rest] of body.matchAll(ANCHORED_ROW))
      yield { anchor: id, titles: [...titles, textOf(name)], text: textOf(rest) }
  }
}
