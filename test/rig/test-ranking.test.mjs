// @tier integration
// @seconds 2
// The tests that `npm run test:changed` takes first for typical changes of this repository.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { readModules, usersByPath } from '../../scripts/lib/file-references.mjs'
import { root } from '../../scripts/lib/paths.mjs'
import { areas } from '../../scripts/lib/test-areas.mjs'
import { selectTests } from '../../scripts/lib/test-selection.mjs'
import { parseTestFile, testFiles } from '../../scripts/lib/test-tiers.mjs'

const users = usersByPath(readModules())
const testPaths = testFiles().map((file) => file.path)
/** The number of files of each directory that count as the first ones. Both leave room for new tests. */
const placesMax = { src: 60, test: 20 }
const nameOf = (path) => path.replace(/\.test\.\w+$/, '')

/** Ignores the real tags, so that editing one cannot fail a test here. The `slow` files lose every tie, because all others are quick. */
function rankingOf(changed, slow) {
  assert.ok(existsSync(join(root, changed)), `${changed} is missing`)
  const files = testPaths.map((path) => parseTestFile(path, slow.includes(nameOf(path)) ? '// @tier integration\n// @seconds 100\n' : ''))
  return selectTests([changed], { files, users, areas }, () => true).selected.map((it) => nameOf(it.file.path))
}

const expectedByChange = {
  'src/client/records/producer.ts': [
    'src/sim/client/simulation',
    'src/sim/client/conditions/conditions',
    'src/broker/cluster-tests/clients/producer',
    'test/api/client',
  ],
  'src/client/consumer/classic/membership.ts': [
    'src/client/consumer/member',
    'src/sim/client/simulation',
    'test/api/client-rolling-change',
  ],
  'src/broker/timers/mover.ts': [
    'src/broker/timers/mover',
    'src/sim/campaign/share/delays/simulation',
    'src/sim/combined/queues/simulation',
    'test/cli/queues',
  ],
  'src/log/journal/writer.ts': [
    'src/log/journal/directory-journal',
    'src/sim/journal/simulate-journal',
    'src/sim/campaign/durable',
    'test/log/journal-takeover',
    'test/log/power-cut',
  ],
  'src/cli/deploy/apply/roll.ts': [
    'src/cli/deploy/apply/simulation',
    'src/cli/deploy/apply/revert',
    'test/node/deploy/ssh-host',
    'test/system/examples/production-page',
    'test/system/examples/production-upgrade',
  ],
}

for (const [changed, expected] of Object.entries(expectedByChange)) {
  test(`a change of ${changed} takes its own tests first, and no browser test`, () => {
    const ranking = rankingOf(changed, expected)
    for (const name of expected) {
      assert.ok(ranking.includes(name), `${name} is not linked; see scripts/lib/test-areas.mjs`)
      const [directory] = name.split('/')
      const ahead = ranking.slice(0, ranking.indexOf(name))
      const place = ahead.filter((it) => it.startsWith(directory)).length
      assert.ok(place < placesMax[directory], `${place} files of ${directory}/ come before ${name}`)
    }
    assert.deepEqual(
      ranking.filter((it) => it.startsWith('test/admin/console/')),
      [],
    )
  })
}

test('a change of a console view takes the test of that view first, and no test of src/', () => {
  for (const [view, name] of [
    ['group.tsx', 'groups'],
    ['maintenance/planner.tsx', 'maintenance'],
  ]) {
    const expected = `test/admin/console/${name}`
    const ranking = rankingOf(`console/views/${view}`, [expected])
    assert.equal(ranking[0], expected)
    assert.ok(!ranking.some((it) => it.startsWith('src/')))
  }
})
