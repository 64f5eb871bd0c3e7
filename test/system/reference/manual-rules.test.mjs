import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { brokenMentions, GENERATED_NOTE, linksForContributors, sizeProblems, wordCountsOf } from '../../../scripts/lib/manual-rules.mjs'
import { removeDirectory, temporaryDirectory } from '../../rig/processes.mjs'

function checkoutOf(t, files) {
  const directory = temporaryDirectory('manual')
  t.after(() => removeDirectory(directory))
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true })
    writeFileSync(join(directory, name), text)
  }
  return directory
}

test('user pages and internals are counted apart, without generated pages and images', (t) => {
  const checkout = checkoutOf(t, {
    'docs/a.md': '# One\n\n    two  three\n',
    'docs/build/b.md': 'four',
    'docs/images/c.svg': '<svg />',
    'docs/reference/d.md': `# D\n\n${GENERATED_NOTE}\n`,
    'docs/internals/e.md': 'one two',
    'docs/internals/f.md': `# F\n\n${GENERATED_NOTE}\n`,
    'docs/decisions/g.md': 'three',
  })
  assert.deepEqual(wordCountsOf(checkout), { userPages: 5, internals: 3 })
})

test('each part may grow by 3%, whatever the other has lost', () => {
  const recorded = { userPages: 1000, internals: 500 }
  assert.deepEqual(sizeProblems({ userPages: 1030, internals: 515 }, recorded), [])
  assert.match(sizeProblems({ userPages: 1031, internals: 0 }, recorded).join(), /^The pages for users have 1031 .* 1030,[^]*--update/)
  assert.match(sizeProblems({ userPages: 0, internals: 516 }, recorded).join(), /^The internals and decisions have 516 /)
})

test("only contributors' pages and the last section of the contents link to the internals", (t) => {
  const checkout = checkoutOf(t, {
    'README.md': '[a](docs/a.md) [b](docs/internals/b.md)',
    'CONTRIBUTING.md': '[b](docs/internals/b.md)',
    'docs/README.md': '[c](decisions/c.md)\n## Internals\n[b](internals/b.md)',
    'docs/a.md': '## Internals\n[c](decisions/c.md)',
    'docs/internals/b.md': '[c](../decisions/c.md)',
  })
  const refusedOf = (name) => linksForContributors(checkout, name).map(({ href }) => href)
  assert.deepEqual(refusedOf('README.md'), ['docs/internals/b.md'])
  assert.deepEqual(refusedOf('docs/README.md'), ['decisions/c.md'])
  assert.deepEqual(refusedOf('docs/a.md'), ['decisions/c.md'])
  assert.deepEqual(['CONTRIBUTING.md', 'docs/internals/b.md'].flatMap(refusedOf), [])
})

test('a page, anchor or heading that a source names must exist', (t) => {
  const checkout = checkoutOf(t, { 'docs/a.md': '# A\n## A lost disk' })
  assert.deepEqual(brokenMentions(checkout, 'See docs/a.md, docs/a.md#a-lost-disk, and "A lost disk" in docs/a.md.'), [])
  assert.deepEqual(brokenMentions(checkout, 'See docs/b.md.\nrunbook: docs/a.md#gone\nSee "Gone" in docs/a.md.'), [
    { mention: 'docs/b.md', line: 1 },
    { mention: 'docs/a.md#gone', line: 2 },
    { mention: '"Gone" in docs/a.md', line: 3 },
  ])
})
