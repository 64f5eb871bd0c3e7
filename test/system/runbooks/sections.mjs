// Reads the runbooks' sections and their commands from the manual.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../rig/peers.mjs'

const pages = ['docs/operations/recovery.md', 'docs/operations/backup.md']
const outputBlock = /^ *```text\n[^]*?^ *```$/gm
const cronSchedule = /^(?:[\d*]+ +){5}/
const inlineCommand = /^(odradek |kafka-[a-z-]+( |$))/

/** @typedef {{ text: string, isInline: boolean }} Command */
/** @typedef {{ heading: string, code: string[], commands: Command[] }} Section `code` has every inline code span and every code line */

/** The text above the first second-level heading is a section too, under the page's title. @param {string} markdown @returns {Section[]} */
export function parseSections(markdown) {
  return markdown
    .replaceAll(outputBlock, '')
    .split(/^##? /m)
    .slice(1)
    .map((text) => {
      const [heading = ''] = text.split('\n', 1)
      const paragraphs = text.split(/\n\n+/)
      const isBlock = (/** @type {string} */ paragraph) => /^( {4}| *```)/.test(paragraph)
      const lines = paragraphs
        .filter(isBlock)
        .flatMap((block) => block.replaceAll(/\\\n */g, '').split('\n'))
        .map((line) => line.replace(/ +#.*/, '').replace(cronSchedule, '').trim())
        .filter((line) => line !== '' && !line.startsWith('```'))
      const spans = paragraphs
        .filter((it) => !isBlock(it))
        .flatMap((it) => Array.from(it.matchAll(/`([^`]+)`/g), ([, span = '']) => span.replaceAll(/\s+/g, ' ')))
      const commands = [
        ...[...new Set(lines)].map((line) => ({ text: line, isInline: false })),
        ...[...new Set(spans)].filter((span) => inlineCommand.test(span)).map((span) => ({ text: span, isInline: true })),
      ]
      return { heading, code: [...lines, ...spans], commands }
    })
}

const read = (/** @type {string} */ page) => parseSections(readFileSync(join(root, page), 'utf8'))

export const sections = pages.flatMap(read).filter(({ heading, commands }) => heading !== 'Limits' || commands.length > 0)
