// The Chinese README follows the English one.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { root } from '../../rig/peers.mjs'

function factsOf(name) {
  const text = readFileSync(join(root, name), 'utf8')
  const all = (pattern) => Array.from(text.matchAll(pattern), ([, it]) => it.trim())
  return {
    structure: all(/^(#+ |\||- )/gm),
    commands: all(/^ {4}([^#\n]+)/gm),
    code: all(/`([^`\n]+)`/g).sort(),
    samples: all(/^```\w+\n([^]*?)^```/gm),
    links: all(/\]\((?!README)([^)]+)\)/g).sort(),
    numbers: all(/(\d+(?:[.,]\d+)*)/g).sort(),
  }
}

test('both READMEs have the same sections, commands, code, links and numbers', () => {
  assert.deepEqual(factsOf('README.zh-CN.md'), factsOf('README.md'))
})
