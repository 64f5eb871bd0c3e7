// The pages and the navigation of the manual's site. Both follow from the links of docs/README.md.
import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, extname, join, posix, relative, sep } from 'node:path'
import { linksOf, proseOf } from './markdown-links.mjs'

const CONTRIBUTORS_SECTION = 'Internals'
/** Site paths that only contributors need. They are built, so that the contents can link to them, but are not searched. */
const CONTRIBUTORS_PAGES = /^(internals\/|decisions\/|project\/(CONTRIBUTING\.md|test\/|bench\/))/

const contentsOf = (root) => join(root, 'docs', 'README.md')
const nameOf = (root, file) => relative(root, file).replaceAll(sep, '/')
const isImage = (file) => /\.(png|svg)$/.test(file)
const titleOf = (file) => /^# (.+)/m.exec(proseOf(file))?.[1].replaceAll('`', '')

/** docs/ is the top of the site, and the rest of the repository is below project/. */
function sitePathOf(root, file) {
  const path = `project/${nameOf(root, file)}`.replace(/^project\/docs\//, '').replace(/\bREADME\.md$/, 'index.md')
  return path.endsWith('.md') || isImage(path) ? path : `${path.replaceAll('.', '-')}.md`
}

function withSiteLinks(root, file, links) {
  const lines = readFileSync(file, 'utf8').split('\n')
  for (const { href, line, target } of links.filter((link) => !link.href.startsWith('#'))) {
    const path = posix.relative(posix.dirname(sitePathOf(root, file)), sitePathOf(root, target))
    lines[line - 1] = lines[line - 1].replace(`](${href})`, `](./${path}${href.replace(/^[^#]*/, '')})`)
  }
  return lines.join('\n')
}

/** A page that shows a linked example or configuration file. */
function listingOf(root, file) {
  const fence = '`'.repeat(6)
  return `# ${nameOf(root, file)}\n\n${fence}${extname(file).slice(1)}\n${readFileSync(file, 'utf8').trimEnd()}\n${fence}\n`
}

/**
 * Every file that the table of contents reaches by links. Throws if a link is broken.
 * @param {string} root @returns {{ path: string, content: string | Buffer, isSearched: boolean }[]}
 */
export function siteFilesOf(root) {
  const reached = new Set([contentsOf(root)])
  const files = []
  const broken = []
  for (const file of reached) {
    const path = sitePathOf(root, file)
    if (!file.endsWith('.md')) {
      files.push({ path, content: isImage(file) ? readFileSync(file) : listingOf(root, file), isSearched: false })
      continue
    }
    const links = linksOf(file)
    for (const { href, line, target, exists } of links) {
      if (exists && statSync(target).isFile()) reached.add(target)
      else broken.push(`${nameOf(root, file)}:${line}: link to ${href}, which ${exists ? 'is a directory' : 'does not exist'}`)
    }
    const isSearched = file !== contentsOf(root) && !CONTRIBUTORS_PAGES.test(path)
    files.push({ path, content: withSiteLinks(root, file, links), isSearched })
  }
  if (broken.length > 0) throw new Error(broken.join('\n'))
  return files
}

/** Replaces `directory` with the generator's input. @param {string} root @param {string} directory */
export function writeSiteFiles(root, directory) {
  const icon = { path: 'public/favicon.svg', content: readFileSync(join(root, 'console', 'public', 'favicon.svg')), isSearched: false }
  const files = [...siteFilesOf(root), icon]
  rmSync(directory, { recursive: true, force: true })
  for (const { path, content, isSearched } of files) {
    const file = join(directory, path)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, typeof content === 'string' ? `---\nsearch: ${isSearched}\n---\n${content}` : content)
  }
}

/**
 * The sidebar: a section for each heading of the table of contents, and a group for each row of a table. An entry has its page's title,
 * because the text of a link is often a part of a sentence. @param {string} root
 */
export function navigationOf(root) {
  const links = linksOf(contentsOf(root))
  const sections = [{ text: 'Start', items: [] }]
  for (const [index, text] of proseOf(contentsOf(root)).split('\n').entries()) {
    if (text.startsWith('## ')) sections.push({ text: text.slice(3), collapsed: true, items: [] })
    const items = links
      .filter(({ line }) => line === index + 1)
      .map(({ target }) => ({ text: titleOf(target), link: `/${sitePathOf(root, target).replace(/(\bindex)?\.md$/, '')}` }))
    const row = /^\| (.+?) \|/.exec(text)?.[1]
    if (row !== undefined && items.length > 0) sections.at(-1).items.push({ text: row, collapsed: true, items })
    else sections.at(-1).items.push(...items)
  }
  return sections.filter(({ text }) => text !== CONTRIBUTORS_SECTION)
}
