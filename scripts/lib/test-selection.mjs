// Selects the test files for `npm run test:changed`. Nearly every test can be affected by a change in src/, so the files are ranked by their
// nearness to the change, and taken in that order until a time limit is reached.
import { posix } from 'node:path'
import { distancesTo, isModule } from './file-references.mjs'

/**
 * @typedef {import('./test-tiers.mjs').TestFile} TestFile
 * @typedef {{ file: TestFile, rank: number, reason: string }} Link
 * @typedef {{ files: TestFile[], users: Map<string, string[]>, areas: Record<string, string[]> }} Project
 */

/** A lower rank is nearer. A fraction orders the files within one rank. */
const ranks = { changed: 0, direct: 1, unit: 2, area: 3, indirect: 4, distant: 5 }
/** Through a longer chain of imports, a test usually reaches a file only because it loads the whole broker. */
const indirectDistanceMax = 3
/** The tests that `src/` and `docs/` select are cheap, and apply to every change there. */
const isTopDirectory = (prefix) => /^(src|docs)\/$/.test(prefix)

const isQuickUnitTest = (file) => file.path.startsWith('src/') && file.tiers.includes('quick')

/** The directories that contain a path, the deepest first, without the top one. @param {string} path */
function directoriesOf(path) {
  const directory = posix.dirname(path)
  return directory.includes('/') ? [`${directory}/`, ...directoriesOf(directory)] : []
}

/** Every link from one changed file to a test file. @param {string} path @param {Project} project @returns {Link[]} */
function linksOf(path, { files, users, areas }) {
  const links = []
  const below = (prefix) => files.filter((file) => file.path.startsWith(prefix))
  const add = (linked, rank, reason) => links.push(...linked.map((file) => ({ file, rank, reason })))

  const distances = distancesTo(path, users)
  for (const file of files) {
    const distance = distances.get(file.path)
    if (distance === undefined) continue
    if (distance === 0) add([file], ranks.changed, 'changed')
    else if (distance === 1) add([file], ranks.direct, `uses ${path}`)
    else {
      const rank = isQuickUnitTest(file) ? ranks.unit : distance <= indirectDistanceMax ? ranks.indirect : ranks.distant
      add([file], rank + distance / 100, `indirectly uses ${path}`)
    }
  }
  if (/\.test\.(ts|mjs)$/.test(path)) return links

  // Recorded responses, traces and programs that a test finds by a computed path.
  if (/^(src|test)\//.test(path) && !path.endsWith('.md') && !(isModule(path) && users.has(path))) {
    const nearest = directoriesOf(path).find((directory) => below(directory).length > 0)
    if (nearest !== undefined) add(below(nearest), ranks.area, `is near ${path}`)
  }
  if (path.endsWith('.md') && /^(src|test|bench)\//.test(path)) return links

  for (const [prefix, tests] of Object.entries(areas).filter(([it]) => path.startsWith(it))) {
    const rank = isTopDirectory(prefix) ? ranks.unit : ranks.area
    for (const [at, start] of tests.entries()) add(below(start), rank + at / 100, `covers ${prefix}`)
  }
  if (path.startsWith('src/')) {
    for (const directory of directoriesOf(path)) {
      const isWide = directory.split('/').length === 3
      add(below(directory.replace('src/', 'test/')), isWide ? ranks.indirect : ranks.area, `covers ${directory}`)
    }
  }
  return links
}

/**
 * @param {string[]} paths the changed files @param {Project} project
 * @param {(files: TestFile[]) => boolean} fits whether the files can run within the time limit. A changed test file runs regardless.
 * @returns {{ selected: Link[], postponed: Link[], unlinked: TestFile[], untested: string[] }}
 *   `postponed` did not fit, `unlinked` has no link to the change, and `untested` lists the changed files without a link to a test
 */
export function selectTests(paths, project, fits) {
  /** @type {Map<TestFile, Link>} */
  const nearest = new Map()
  const untested = []
  for (const path of paths) {
    const links = linksOf(path, project)
    if (links.length === 0) untested.push(path)
    for (const link of links) if (link.rank < (nearest.get(link.file)?.rank ?? Infinity)) nearest.set(link.file, link)
  }
  const [selected, postponed] = [[], []]
  for (const link of [...nearest.values()].sort((a, b) => a.rank - b.rank || a.file.seconds - b.file.seconds)) {
    if (link.rank === ranks.changed || fits([...selected, link].map((it) => it.file))) selected.push(link)
    else postponed.push(link)
  }
  return { selected, postponed, unlinked: project.files.filter((file) => !nearest.has(file)), untested }
}

/** One line for each value of `keyOf`, with the number of its items. */
function countsBy(items, keyOf) {
  const counts = new Map()
  for (const key of items.map(keyOf)) counts.set(key, (counts.get(key) ?? 0) + 1)
  return [...counts].map(([key, count]) => `${String(count).padStart(5)}  ${key}`)
}

/** The selected files with their reasons: each file, or the number of files for each reason. @param {Link[]} selected */
export function describeSelected(selected, listsFiles) {
  return listsFiles ? selected.map(({ file, reason }) => `${file.path} (${reason})`) : countsBy(selected, (it) => it.reason)
}

/** @param {ReturnType<typeof selectTests>} selection @param {(files: TestFile[]) => string} durationOf */
export function describeRest({ postponed, unlinked, untested }, durationOf) {
  const lines = ['Left to CI:']
  if (postponed.length > 0) {
    const files = postponed.map((it) => it.file)
    lines.push(`  Related test files beyond the time limit, the nearest first (${durationOf(files)}; --minutes raises the limit):`)
    lines.push(...countsBy(files, ({ path }) => directoriesOf(path).at(path.startsWith('test/system/') ? -2 : -1)))
  }
  lines.push(`  Test files without a known link to the change: ${unlinked.length} (${durationOf(unlinked)}).`)
  lines.push('  Those in test/ mostly start the whole program, so any change in src/ can still break them.')
  if (untested.length > 0) lines.push(`No test is linked to: ${untested.join(', ')}`)
  return lines
}
