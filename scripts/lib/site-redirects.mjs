// Pages that keep the site's old addresses working. A static web server cannot send a redirect, so each page does it in the browser.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { anchorsOf } from './markdown-links.mjs'

const htmlPathOf = (path) => path.replace(/\bREADME\.md$/, 'index.md').replace(/\.md$/, '.html')

/** Each removed page and its successor, as paths below docs/. @param {string} root @returns {[string, string][]} */
export const movedPagesOf = (root) => Object.entries(JSON.parse(readFileSync(join(root, 'site', 'moved-pages.json'), 'utf8')))

/** The address is relative, so it holds for every `--base`. @param {string} root @param {string} source @param {string} target */
export function redirectOf(root, source, target) {
  const [page] = target.split('#')
  const path = posix.relative(posix.dirname(source), htmlPathOf(page))
  const href = path + target.slice(page.length)
  const anchors = JSON.stringify(anchorsOf(join(root, 'docs', page)))
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>This page has moved</title>
<script>location.replace(${anchors}.includes(location.hash.slice(1)) ? '${path}' + location.hash : '${href}')</script>
<noscript><meta http-equiv="refresh" content="0; url=${href}"></noscript>
<p>This page <a href="${href}">has moved</a>.</p>
</html>
`
}

/** @param {string} root @param {string} directory the built site */
export function writeRedirects(root, directory) {
  for (const [source, target] of movedPagesOf(root)) {
    const file = join(directory, htmlPathOf(source))
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, redirectOf(root, source, target))
  }
}
