// Assigns every test file to a tier. Paths are relative to the repository root; unit tests are named by their compiled file in dist/.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './prepare.mjs'

/** Tests of stock clients use about half a core each, so they run three at a time. */
const stockClients = /^test\/system\/compat\/(?!javascript-clients|groups-javascript|transactions-kafkajs)/

/** Needs more than Node (Java, Go, Python, kcat, ZooKeeper, Linux tools), or is too slow for the quick tier. */
const integration = [
  stockClients,
  /^test\/(broker|config|controller|log|metadata|protocol)\//,
  /^test\/(network\/abuse|node\/install|system\/(chaos|examples)|coordinators\/transactions)\//,
  /^test\/coordinators\/groups\/(accounting|assignors|record-bytes|record-definitions|kafka-takeover|kafkajs-rejoin|log-compatibility|failover|scale)\./,
  /^test\/(admin|node\/deploy)\//,
  /^test\/network\/security\/(clients|differential)\./,
  /^test\/coordinators\/share\/differential\./,
  /^test\/cli\/(admin|admin-failures|brokers|demo|dev-plain|dev-secure|dev-terminal|records|records-faults|signals)\./,
  /^test\/testing\/secure\./,
  /^test\/system\/mixed\/swap-short\./,
  /^test\/node\/upgrade\//,
  /^dist\/broker\/log-dirs\/moves\/replica-moves\./,
  /^dist\/broker\/cluster-tests\/(broken-links|exporter-metrics|isolation|metrics)\./,
  /^dist\/broker\/log-dirs\/corruption\./,
  /^dist\/log\/compaction\/crash\./,
  /^dist\/metadata\/quorum\/partial-faults\./,
  /^dist\/metadata\/quorum\/recovery\//,
  /^dist\/metadata\/zookeeper\/quorum\/server-settings\./,
  /^dist\/metadata\/raft\/simulation\./,
  /^dist\/sim\/boundaries\/boundaries\./,
  /^dist\/sim\/campaign\/campaign\./,
  /^dist\/sim\/campaign\/share\/injected-bugs\./,
  /^dist\/sim\/timeline\./,
  /^dist\/testing\/host\/(faults|storage)\./,
]

/** Too slow for CI, or tests the project's tools instead of the product. */
const full = [
  /^test\/(performance\/bench|system\/sabotage)\//,
  /^test\/cli\/brokers-secure\./,
  /^test\/node\/deploy\/image\./,
  /^test\/broker\/failover\/oauthbearer\./,
  /^test\/system\/mixed\/kafka-[\d.]+\.test/,
  /^test\/system\/mixed\/(broker-controller|kill|move-partitions|quorum|swap)\.test/,
  /^test\/metadata\/quorum\/stalled-appends\./,
  /^test\/network\/security\/recording\./,
  /^test\/log\/(busy|corruption|kafka-takeover)\./,
  /^test\/log\/power-cut\./,
  /^test\/coordinators\/transactions\/recording\./,
  /^test\/metadata\/zookeeper\/(blackhole|kafka-migration)\./,
  /^dist\/log\/crash-points\/directory-move\./,
  /^dist\/log\/crash-points\/enumeration\./,
  /^dist\/sim\/large-cluster\./,
]

/** Runs in every tier, with the sizes in that tier's `env`. */
const everyTier = [/^test\/system\/simulation\/campaign\./]

/** Runs again in the full tier, with more seeds or scenarios. */
const againInFull = [
  /^test\/system\/compat\/transactions-streams\./,
  /^test\/system\/chaos\/chaos\./,
  /^test\/log\/differential\./,
  /^dist\/metadata\/zookeeper\/quorum\/simulation\./,
]

/**
 * Files with real processes that run two at a time. List a file here if it mostly waits (for timeouts, rebalances or other programs) and
 * still passes on a busy machine. A file that limits an outage, forbids elections or keeps both cores busy must run alone.
 */
const paired = [
  /^test\/(config|controller|protocol|system\/examples|node\/install|coordinators\/transactions)\//,
  /^test\/metadata\/zookeeper\/(?!cluster|server-settings)/,
  /^test\/(admin|node\/deploy)\//,
  /^test\/cli\/(admin|admin-failures|records|records-faults)\./,
  /^test\/coordinators\/groups\/(assignors|record-bytes|record-definitions|kafka-takeover|log-compatibility)\./,
  /^test\/coordinators\/share\/differential\./,
  /^test\/node\/deploy\/(clusters|manifests|scripts)\./,
  /^test\/log\/dump-log\./,
  /^test\/network\/security\/(clients|differential)\./,
  /^test\/testing\/secure\./,
  /^test\/metadata\/quorum\/(metadata-log|standalone-directory)\./,
  /^test\/log\/(busy|descriptors|kafka-format|kafka-takeover|lock|lock-java|produce-differential)\./,
]

/** How many files of this file's kind run at the same time. @param {string} file a file in test/ */
export function concurrencyOf(file) {
  if (stockClients.test(file)) return 3
  return paired.some((pattern) => pattern.test(file)) ? 2 : 1
}

/** `env` holds defaults: a variable that is already set wins. */
export const tiers = {
  quick: { env: { ODRADEK_CLUSTERS: '5' } },
  integration: { env: { ODRADEK_CLUSTERS: '40', ODRADEK_SCENARIOS: '5', ODRADEK_SEQUENCES: '2' } },
  full: { env: { ODRADEK_CLUSTERS: '835', ODRADEK_SCENARIOS: '30', ODRADEK_SEQUENCES: '6', ODRADEK_SEEDS: '200', ODRADEK_KILLS: '12' } },
}

/** The names of the tiers that run a file. A file that no pattern matches is in the quick tier. @param {string} file */
export function tiersOf(file) {
  const matches = (patterns) => patterns.some((pattern) => pattern.test(file))
  if (matches(everyTier)) return Object.keys(tiers)
  if (matches(full)) return ['full']
  const tier = matches(integration) ? 'integration' : 'quick'
  return matches(againInFull) ? [tier, 'full'] : [tier]
}

/** All test files, sorted, with forward slashes on every platform. Throws if a pattern is stale: a renamed file would change its tier. */
export function testFiles() {
  const below = (directory, suffix) =>
    readdirSync(join(root, directory), { recursive: true, encoding: 'utf8' })
      .map((name) => `${directory}/${name.replaceAll('\\', '/')}`)
      .filter((name) => name.endsWith(suffix) && !name.includes('/node_modules/'))
  const files = [...below('dist', '.test.js'), ...below('test', '.test.mjs')].sort((a, b) => (a < b ? -1 : 1))
  const stale = [...integration, ...full, ...everyTier, ...againInFull, ...paired].find(
    (pattern) => !files.some((file) => pattern.test(file)),
  )
  if (stale !== undefined) throw new Error(`${stale} in scripts/test-tiers.mjs matches no test file`)
  return files
}
