// The tiers, and the tags with which a test file declares its tiers and needs. test/README.md explains the tags.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathsBelow, root } from './paths.mjs'

/** The sizes of each tier. A variable that is already set wins. */
export const tiers = {
  quick: { ODRADEK_CLUSTERS: '5' },
  integration: { ODRADEK_CLUSTERS: '5', ODRADEK_SCENARIOS: '5', ODRADEK_SEQUENCES: '1' },
  full: { ODRADEK_CLUSTERS: '835', ODRADEK_SCENARIOS: '30', ODRADEK_SEQUENCES: '6', ODRADEK_SEEDS: '200', ODRADEK_KILLS: '12' },
}

const knownNeeds = ['little-cpu', 'only-cpu', 'own-process', 'npm-registry']
const knownGuards = ['lost records', 'stored data', 'upgrades']

/**
 * @typedef {object} TestFile
 * @property {string} path the source, relative to the repository root
 * @property {string[]} tiers
 * @property {string[]} zooKeeperTiers the tiers that run the file over a ZooKeeper ensemble
 * @property {string[]} needs
 * @property {boolean} runsAlone
 * @property {string} [guards] the reason why a run with a time budget always includes the file
 * @property {number} seconds an estimate, for the order of the files and the size of shards
 */

/** Throws for a tag that is wrong or misplaced, which would otherwise change the file's tier unnoticed. @returns {TestFile} */
export function parseTestFile(path, text) {
  const refuse = (problem) => {
    throw new Error(`${path}: ${problem}. See "Tiers and scheduling" in test/README.md.`)
  }
  const oneOf = (name, known) => (known.includes(name) ? name : refuse(`"${name}" is not one of ${known.join(', ')}`))
  const listOf = (value, known) => value.split(/, */).map((name) => oneOf(name, known))

  const [header] = /^(?:\/\/ @.*\r?\n)*/.exec(text)
  if (/^\/\/ @(tier|zookeeper|needs|alone|always|seconds)\b/m.test(text.slice(header.length))) refuse('tags must be the first lines')
  const file = { path, tiers: ['quick'], zooKeeperTiers: [], needs: [], runsAlone: false }
  for (const [, tag, value] of header.matchAll(/^\/\/ @(\S*) *(.*)/gm)) {
    if (tag === 'tier') file.tiers = listOf(value, Object.keys(tiers))
    else if (tag === 'zookeeper') file.zooKeeperTiers = listOf(value, ['integration', 'full'])
    else if (tag === 'needs') file.needs = listOf(value, knownNeeds)
    else if (tag === 'alone') file.runsAlone = value !== '' || refuse('@alone needs a reason')
    else if (tag === 'always') file.guards = oneOf(value, knownGuards)
    else if (tag === 'seconds') file.seconds = Number(value) > 0 ? Number(value) : refuse('@seconds needs a positive number')
    else refuse(`@${tag} is not a tag`)
  }
  file.seconds ??= path.startsWith('test/') ? 5 : file.needs.includes('only-cpu') ? 8 : 0.5
  if (file.tiers.every((name) => name === 'full')) refuse('CI must run every file; the full tier only adds seeds and variants')
  return file
}

/** The test files whose path contains one of the words, or all of them. @param {string[]} words */
export function testFiles(words = []) {
  const below = (directory, suffix) => pathsBelow(directory).filter((path) => path.endsWith(suffix))
  return [...below('src', '.test.ts'), ...below('test', '.test.mjs')]
    .filter((path) => words.length === 0 || words.some((word) => path.includes(word) || compiledPath(path).includes(word)))
    .sort((a, b) => (a < b ? -1 : 1))
    .map((path) => parseTestFile(path, readFileSync(join(root, path), 'utf8')))
}

export const compiledPath = (path) => path.replace(/^src\/(.*)\.ts$/, 'dist/$1.js')
export const sourcePath = (path) => path.replace(/^dist\/(.*)\.js$/, 'src/$1.ts')
