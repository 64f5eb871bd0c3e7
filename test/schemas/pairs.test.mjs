// The verdict for each change in the table of pairs.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { canonicalForm, incompatibilities } from '../../dist/schemas/analysis.js'
import { levelOf, pairs } from './pairs.mjs'

const stored = (source) => ({ ...source, schema: canonicalForm(source, false).text })

for (const pair of pairs) {
  test(pair.name, async () => {
    assert.equal(await levelOf(pair, (reader, writer) => incompatibilities(reader, stored(writer)).length === 0), pair.level)
    assert.deepEqual(incompatibilities(pair.newer, stored(pair.newer)), [])
    assert.deepEqual(canonicalForm(stored(pair.newer), false), canonicalForm(pair.newer, false))
  })
}

// Each line has a generator's output for two versions of a recursive order. The second has wider numbers, a further state and a note.
for (const line of readFileSync(new URL('generated.jsonl', import.meta.url), 'utf8')
  .trim()
  .split('\n')) {
  const [generator, ...versions] = JSON.parse(line)
  test(`each change in the output of ${generator} is found`, () => {
    const [older, newer] = versions.map((it) => ({ type: 'JSON', schema: JSON.stringify(it), references: [] }))
    assert.deepEqual(incompatibilities(newer, older), [])
    const problems = incompatibilities(older, newer).join('\n')
    for (const path of ['state', 'pay.fee', 'at[0]', 'counts.', 'note']) assert.ok(problems.includes(`At ${path}`), problems)
  })
}
