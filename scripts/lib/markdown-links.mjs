// The relative links of Markdown files, in a checkout or in an installed package.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'

/** A page without its fenced code. Line numbers stay the same. @param {string} file */
export const proseOf = (file) => readFileSync(file, 'utf8').replaceAll(/```[\s\S]*?```/g, (block) => block.replaceAll(/[^\n]/g, ''))

/** The anchor that GitHub derives from a heading. The site uses the same one. @param {string} heading */
export const anchorOf = (heading) =>
  heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-')

/** @param {string} file */
export const anchorsOf = (file) => (proseOf(file).match(/(?<=^#+ ).+/gm) ?? []).map(anchorOf)

/** Includes images. `target` is an absolute path, and `exists` also covers the anchor. @param {string} file */
export function linksOf(file) {
  const text = proseOf(file)
  return [...text.matchAll(/\]\((?![a-z]+:)([^)\s]+)\)/g)].map(({ 1: href, index }) => {
    const [path, anchor] = href.split('#')
    const target = path === '' ? file : resolve(dirname(file), path)
    const exists = existsSync(target) && (anchor === undefined || !target.endsWith('.md') || anchorsOf(target).includes(anchor))
    return { href, line: text.slice(0, index).split('\n').length, target, exists }
  })
}
