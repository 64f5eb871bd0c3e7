// Connects the search to VitePress's build, which creates the index and bundles the dialog.
import { join, posix, relative, sep } from 'node:path'
import { root } from '../../../scripts/lib/paths.mjs'
import { siteFilesOf } from '../../../scripts/lib/site-pages.mjs'
import { siteDirectory } from '../../../scripts/lib/site-tools.mjs'
import { linkTextsOf, searchEntriesOf } from './entries.mjs'
import { indexOptions } from './terms.mjs'

const linkTexts = linkTextsOf(siteFilesOf(root).filter(({ path, isSearched }) => isSearched || path === 'index.md'))

function* entriesOf(file, html) {
  const path = relative(join(siteDirectory, '.build', 'pages'), file).replaceAll(sep, posix.sep)
  for (const { anchor, titles, text } of searchEntriesOf(html)) {
    const targets = titles.length === 1 ? [path, `${path}#${anchor}`] : [`${path}#${anchor}`]
    yield { anchor, titles, text: { body: text, links: targets.flatMap((it) => linkTexts.get(it) ?? []).join('\n') } }
  }
}

export const miniSearch = { _splitIntoSections: entriesOf, options: indexOptions }

/**
 * A Vite plugin. VitePress sends the functions of its search options to the browser as text, so they can import nothing, and it has no
 * option for the order of results. The dialog also cuts a question or a pasted error at 64 characters.
 */
export const searchDialog = {
  name: 'search-dialog',
  enforce: 'pre',
  transform(source, id) {
    if (!id.endsWith('/VPLocalSearchBox.vue')) return undefined
    const replacements = [
      [
        "from 'minisearch'",
        `from ${JSON.stringify(join(siteDirectory, '.vitepress', 'search', 'browser.mjs').replaceAll(sep, posix.sep))}`,
      ],
      ['maxlength="64"', 'maxlength="200"'],
    ]
    return replacements.reduce((text, [before, after]) => {
      if (!text.includes(before)) throw new Error(`VitePress's search dialog no longer contains ${before}. Adapt search/build.mjs.`)
      return text.replace(before, () => after)
    }, source)
  },
}
