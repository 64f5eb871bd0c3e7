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
const ranks = { changed: 0, direct: 1, own: 2, unit: 3, namesake: 4, area: 5, topDirectory: 6, indirect: 7, distant: 8 }
/** The tests that `src/` and `docs/` select are cheap, and apply to every change there. */
const isTopDirectory = (prefix) => /^(src|docs)\/$/.test(prefix)

/** Unit tests and simulations, as opposed to tests with real processes. */
const isInProcess = (file) => file.path.startsWith('src/')

/** The words of a path, in the singular and without the extension. @param {string} path */
const wordsOf = (path) =>
  path
    .split('.')[0]
    .split(/[/-]/)
    .filter(Boolean)
    .map((word) => word.replace(/s$/, ''))
const haveCommonWord = (path, otherPath) => wordsOf(path).some((word) => wordsOf(otherPath).includes(word))

/**
 * Whether a test is named after a source file or one of its subdirectories, as mirror-redirect.test.ts is after
 * src/controller/state/mirrors/. A feature spans several layers, so its test may be in any of them.
 * @param {TestFile} file @param {string} path
 */
function isNamesake(file, path) {
  const [subject] = wordsOf(posix.basename(file.path))
  return wordsOf(path.split('/').slice(2).join('/')).includes(subject)
}

/** The directories that contain a path, the deepest first, without the top one. @param {string} path */
function directoriesOf(path) {
  const directory = posix.dirname(path)
  return directory.includes('/') ? [`${directory}/`, ...directoriesOf(directory)] : []
}

/**
 * The parts of the project that contain a path, the narrowest first, each with the starts of the paths of its tests.
 * @param {string} path @param {Project['areas']} areas
 */
function areasOf(path, areas) {
  const directories = path.startsWith('src/') ? directoriesOf(path) : []
  const prefixes = new Set([...Object.keys(areas).filter((it) => path.startsWith(it)), ...directories])
  return [...prefixes]
    .sort((a, b) => b.length - a.length)
    .map((prefix) => {
      const listed = areas[prefix] ?? []
      if (!directories.includes(prefix)) return { prefix, starts: listed }
      return { prefix, starts: [`src/sim/${posix.basename(prefix)}/`, ...listed, prefix, prefix.replace('src/', 'test/')] }
    })
}

/**
 * The links to the tests of each area of a path. The length of a chain of imports cannot find them: a simulation reaches its subject through
 * many modules, and a test with real processes does not import its subject.
 * @param {string} path @param {Project} project @param {Map<string, number>} distances @returns {Link[]}
 */
function areaLinksOf(path, { files, areas }, distances) {
  const links = []
  for (const [level, { prefix, starts }] of areasOf(path, areas).entries()) {
    for (const file of files) {
      const at = starts.findIndex((start) => file.path.startsWith(start))
      if (at === -1) continue
      const isListed = areas[prefix]?.includes(starts[at])
      if (!isListed && isInProcess(file) && !distances.has(file.path)) continue
      // For example, test/log/journal-takeover.test.mjs for src/log/journal/writer.ts.
      const sharesWord = haveCommonWord(path.slice(prefix.length), file.path.slice(starts[at].length))
      // Most tests of src/broker/ or test/broker/ are about another part of the broker.
      const isWide = !isListed && !sharesWord && starts[at].split('/').length === 3
      const rank = isWide ? ranks.topDirectory : isInProcess(file) || isTopDirectory(prefix) ? ranks.own : ranks.area
      links.push({ file, rank: rank + level / 10 + (sharesWord ? 0 : at + 1) / 1000, reason: `covers ${prefix}` })
    }
  }
  return links
}

/** Every link from one changed file to a test file. @param {string} path @param {Project} project @returns {Link[]} */
function linksOf(path, project) {
  const { files, users } = project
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
      // A test with real processes imports the product mostly for its set-up, as a browser test imports the producer to fill a topic.
      if (path.startsWith('src/') && !isInProcess(file) && !haveCommonWord(path, file.path)) continue
      const rank = !isInProcess(file) ? ranks.distant : file.tiers.includes('quick') ? ranks.unit : ranks.indirect
      add([file], rank + distance / 100, `indirectly uses ${path}`)
      if (isInProcess(file) && isNamesake(file, path)) add([file], ranks.namesake + distance / 100, `is named after ${path}`)
    }
  }
  if (/\.test\.(ts|mjs)$/.test(path)) return links

  // Recorded responses, traces and programs that a test finds by a computed path.
  if (/^(src|test)\//.test(path) && !path.endsWith('.md') && !(isModule(path) && users.has(path))) {
    const nearest = directoriesOf(path).find((directory) => below(directory).length > 0)
    if (nearest !== undefined) add(below(nearest), ranks.area, `is near ${path}`)
  }
  if (path.endsWith('.md') && /^(src|test|bench)\//.test(path)) return links

  return [...links, ...areaLinksOf(path, project, distances)]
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

/** The files with more than a distant link to the paths, the nearest first. @param {string[]} paths @param {Project} project */
export function nearFiles(paths, project) {
  const { selected } = selectTests(paths, project, () => true)
  return selected.filter((link) => link.rank < ranks.topDirectory).map((link) => link.file)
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
