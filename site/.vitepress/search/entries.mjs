// Divides a page into the entries of the search index: its sections, table rows, and list items that open in bold.
import { posix } from 'node:path'
import { anchorOf } from '../../../scripts/lib/markdown-links.mjs'

const HEADING = /<h(\d) id="([^"]+)"[^>]*>(.*?)<a class="header-anchor".*?<\/h\1>/
const NAMED_ROW = /<tr id="row_.*?<\/tr>/gs
const ROW = /<tr id="([^"]+)">(.*?)<\/td>(.*?)<\/tr>/gs
const LIST_ITEM = /<li id="([^"]+)">(.*?)<\/strong>(.*?)<\/li>/gs

const textOf = (html) => html.replaceAll(/<[^>]*>/g, '').trim()

/** The anchor of the row or list item that opens at `index`, if it is an entry. A row that starts with code explains a name. */
function anchorAt(tokens, index) {
  const [{ type }, next, inline] = tokens.slice(index, index + 3)
  const isRow = type === 'tr_open' && next.type === 'td_open'
  if (!isRow && !(type === 'list_item_open' && next.type === 'paragraph_open')) return undefined
  const parts = inline.children.filter((it) => it.type !== 'text' || it.content !== '')
  if (isRow && parts[0]?.type === 'code_inline') return `row_${anchorOf(parts[0].content.replaceAll('.', '-'))}`
  if (!isRow && parts[0]?.type !== 'strong_open') return undefined
  const title = (
    isRow
      ? parts
      : parts.slice(
          0,
          parts.findIndex((it) => it.type === 'strong_close'),
        )
  )
    .map((it) => it.content)
    .join('')
  return /^\p{L}/u.test(title) ? `item_${anchorOf(title)}` : undefined
}

/** Gives an anchor to each such row and list item, so that a result opens there instead of at the top of a long section. */
export function anchorEntries(markdown) {
  markdown.core.ruler.push('anchor-entries', ({ tokens }) => {
    const used = new Set()
    for (const [index, token] of tokens.entries()) {
      const name = anchorAt(tokens, index)
      if (name === undefined) continue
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
    // With its hundreds of names, a table of settings would match every question.
    yield { anchor, titles, text: textOf(body.replaceAll(NAMED_ROW, '').replaceAll(/<span class="lang">\w*/g, '')) }
    for (const [, id, name, rest] of [...body.matchAll(ROW), ...body.matchAll(LIST_ITEM)])
      yield { anchor: id, titles: [...titles, textOf(name)], text: textOf(rest) }
  }
}

/**
 * The texts of the links to each page and section. They often name its subject in other words than its heading.
 * @param {{ path: string, content: string | Buffer }[]} pages @returns {Map<string, string[]>}
 */
export function linkTextsOf(pages) {
  const texts = new Map()
  for (const { path, content } of pages) {
    for (const [, text, href] of String(content).matchAll(/\[([^[\]]+)\]\(([.#][^)]*)\)/g)) {
      const target = href.startsWith('#') ? path + href : posix.join(posix.dirname(path), href)
      texts.set(target, [...(texts.get(target) ?? []), text])
    }
  }
  return texts
}
