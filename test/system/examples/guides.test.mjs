// @tier integration
// @needs npm-registry
// @seconds 70
// Runs every block of the getting-started page and of the pages in docs/build. ./follow-guide.mjs has the conventions.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { libraries } from '../../broker/outages/clients.mjs'
import { blocksOf } from '../../rig/doc-samples.mjs'
import { root, without } from '../../rig/peers.mjs'
import { databasesOf, followGuide } from './follow-guide.mjs'

const read = (path) => readFileSync(join(root, path), 'utf8')
const pages = ['docs/getting-started.md', ...readdirSync(join(root, 'docs', 'build')).map((name) => `docs/build/${name}`)]
const installTest = read('test/node/install/install.test.mjs')
/** These add the programs around samples that are no complete files. */
const fragmentTests = installTest + read('test/api/tracing.test.mjs')

/** Blocks that need the npm registry run in the installation test. Client properties must be those that `npm run outages` runs. */
function runsElsewhere(page, { heading, lead, language, code }) {
  if (language === 'properties')
    return (
      code ===
      Object.entries(libraries[/For \*\*(\w+)\*\*/.exec(lead)[1]].tuned)
        .map(([key, value]) => `${key}=${value}\n`)
        .join('')
    )
  if (language === 'sh') return installTest.includes(`samplesOf('${page}', '${heading}', 'sh')`)
  return /^[jt]s$/.test(language) && !lead.includes('Save') && fragmentTests.includes(`samplesOf('${page}', '${heading}')`)
}

/** The blocks of each run through a page. A reader of other-clients.md picks one library, and then follows the shared sections. */
function runsOf(page) {
  const blocks = blocksOf(page).filter((block) => !runsElsewhere(page, block))
  if (page !== 'docs/build/other-clients.md') return [blocks]
  const choices = blocks.filter(({ lead }) => lead.includes('as `producer.mjs`')).map(({ heading }) => heading)
  assert.equal(choices.length, 3)
  return choices.map((choice) => blocks.filter(({ heading }) => heading === choice || !choices.includes(heading)))
}

describe('a reader can follow', { concurrency: 2 }, () => {
  for (const page of pages.filter((it) => !installTest.includes(`followGuide(blocksOf('${it}')`)))
    test(page, { skip: without('nodeClients', ...databasesOf(blocksOf(page))) }, async () => {
      const prose = read(page).replaceAll(/^```\w*\n.*?^```/gms, '')
      assert.doesNotMatch(prose, /^ {4}|```|~~~|`(npm|npx|node) /m, 'a sample outside a plain fence would not run')
      for (const blocks of runsOf(page)) await followGuide(blocks)
    })
})

test('a sample that never runs and a wrong output are reported', async () => {
  const block = (language, code, lead = '') => ({ heading: 'Step', lead, language, code })
  await assert.rejects(followGuide([block('js', '', 'Save this as `unused.mjs`:')]), /no command uses unused/)
  await assert.rejects(followGuide([block('sh', 'echo a\n'), block('text', '…\nb\n')]), /"b" was not printed/)
})
