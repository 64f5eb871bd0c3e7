import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { anchorOf } from '../../scripts/lib/markdown-links.mjs'
import { root } from '../../scripts/lib/paths.mjs'
import { navigationOf } from '../../scripts/lib/site-pages.mjs'
import { sizeImages } from './image-sizes.mjs'
import { miniSearch, searchDialog } from './search/build.mjs'
import { anchorEntries } from './search/entries.mjs'

const { description, version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

/** VitePress compiles a page as a Vue template, but `<name>`, `{{ value }}` and `:id:` are plain text in the manual. */
function keepTextLiteral(markdown) {
  const { rules } = markdown.renderer
  markdown.disable('emoji')
  for (const name of ['text', 'code_inline']) {
    const render = rules[name]
    rules[name] = (...args) => render(...args).replaceAll('{', '&#123;')
  }
  for (const name of ['html_inline', 'html_block'])
    rules[name] = (tokens, index) => tokens[index].content.replaceAll(/<(?!!--|br\b|a id=|\/a>)/g, '&lt;')
}

/** Gives indented code the frame and the copy button of fenced code. */
function fenceIndentedCode(markdown) {
  markdown.core.ruler.push('fence-indented-code', ({ tokens }) => {
    for (const token of tokens) if (token.type === 'code_block') token.type = 'fence'
  })
}

/** Lets the name of a setting or a metric wrap, so that it does not push the other columns of its table out of view. */
function wrapLongNames({ renderer: { rules } }) {
  const render = rules.code_inline
  // After punctuation, or between the words of a camelCase name, in parts of at least 8 characters. Some metrics have neither.
  const part = /[^\s<>&;]{7,}?(?:[._,:/=@](?=[\w[\]])|[a-z](?=[A-Z]))/g
  rules.code_inline = (...args) =>
    render(...args)
      .replaceAll(part, '$&<wbr>')
      .replaceAll(/\w{20}(?=\w{4})/g, '$&<wbr>')
}

export default {
  title: 'Odradek',
  description,
  srcDir: '.build/pages',
  cacheDir: '.build/cache',
  // Otherwise every page embeds the navigation's data.
  metaChunk: true,
  ignoreDeadLinks: 'localhostLinks',
  transformHead: ({ siteData }) => [['link', { rel: 'icon', href: `${siteData.base}favicon.svg` }]],
  markdown: {
    anchor: { slugify: anchorOf },
    attrs: { disable: true },
    languages: ['sh'],
    languageAlias: { crontab: 'shellscript' },
    config: (markdown) => markdown.use(keepTextLiteral).use(fenceIndentedCode).use(wrapLongNames).use(anchorEntries).use(sizeImages),
  },
  vite: {
    plugins: [searchDialog],
    // In kB. The search index is one chunk, which loads when the search opens.
    build: { chunkSizeWarningLimit: 4000 },
  },
  themeConfig: {
    logo: '/favicon.svg',
    nav: [{ text: `Version ${version}`, link: '/project/CHANGELOG' }],
    sidebar: navigationOf(root),
    outline: [2, 3],
    search: { provider: 'local', options: { miniSearch } },
  },
}
