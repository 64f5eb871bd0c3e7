// Assigns every test file to a tier. Paths are relative to the repository root; unit tests are named by their compiled file in dist/.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './prepare.mjs'

/** Tests of stock clients use about half a core each, so they run three at a time. */
const stockClients = /^test\/compat\/(?!javascript-clients|groups-javascript|transactions-kafkajs)/

/** Needs more than Node (Java, Go, Python, kcat, ZooKeeper, Linux tools), or is too slow for the quick tier. */
const integration = [
  stockClients,
  /^test\/(abuse|chaos|config|elections|examples|failover|groups-assignors|groups-records|install|log|outages|quorum|storage|transactions|transactions-coordinator|wire|zookeeper)\//,
  /^test\/groups\/(accounting|kafka-takeover|kafkajs-rejoin|log-compatibility|failover|scale)\./,
  /^test\/(console|deploy|http|monitoring)\//,
  /^test\/security\/(clients|differential)\./,
  /^test\/share\/differential\./,
  /^test\/cli\/(admin|admin-failures|brokers|demo|dev-plain|dev-secure|dev-terminal|records|records-faults|signals)\./,
  /^test\/testing\/secure\./,
  /^test\/mixed\/swap-short\./,
  /^test\/upgrade\//,
  /^dist\/broker\/log-dirs\/moves\/replica-moves\./,
  /^dist\/broker\/cluster-tests\/(broken-links|exporter-metrics|isolation|metrics)\./,
  /^dist\/broker\/log-dirs\/corruption\./,
  /^dist\/log\/compaction\/crash\./,
  /^dist\/quorum\/partial-faults\./,
  /^dist\/quorum\/recovery\//,
  /^dist\/quorum\/zookeeper\/server-settings\./,
  /^dist\/raft\/simulation\./,
  /^dist\/sim\/boundaries\/boundaries\./,
  /^dist\/sim\/campaign\/campaign\./,
  /^dist\/sim\/campaign\/share\/injected-bugs\./,
  /^dist\/sim\/timeline\./,
  /^dist\/testing\/host\/(faults|storage)\./,
]

/** Too slow for CI, or tests the project's tools instead of the product. */
const full = [
  /^test\/(bench|sabotage)\//,
  /^test\/cli\/brokers-secure\./,
  /^test\/deploy\/image\./,
  /^test\/failover\/oauthbearer\./,
  /^test\/mixed\/kafka-[\d.]+\.test/,
  /^test\/mixed\/(broker-controller|kill|move-partitions|quorum|swap)\.test/,
  /^test\/quorum\/stalled-appends\./,
  /^test\/security\/recording\./,
  /^test\/storage\/(busy|corruption|kafka-takeover)\./,
  /^test\/storage\/power-cut\./,
  /^test\/transactions\/recording\./,
  /^test\/zookeeper\/(blackhole|kafka-migration)\./,
  /^dist\/log\/crash-points\/directory-move\./,
  /^dist\/log\/crash-points\/enumeration\./,
  /^dist\/sim\/large-cluster\./,
]

/** Runs in every tier, with the sizes in that tier's `env`. */
const everyTier = [/^test\/simulation\/campaign\./]

/** Runs again in the full tier, with more seeds or scenarios. */
const againInFull = [
  /^test\/compat\/transactions-streams\./,
  /^test\/chaos\/chaos\./,
  /^test\/storage\/differential\./,
  /^dist\/quorum\/zookeeper\/simulation\./,
]

/**
 * Files with real processes that run two at a time. List a file here if it mostly waits (for timeouts, rebalances or other programs) and
 * still passes on a busy machine. A file that limits an outage, forbids elections or keeps both cores busy must run alone.
 */
const paired = [
  /^test\/(config|elections|examples|groups-assignors|groups-records|install|transactions|transactions-coordinator|wire)\//,
  /^test\/zookeeper\/(?!cluster|server-settings)/,
  /^test\/(console|deploy|http|monitoring)\//,
  /^test\/cli\/(admin|admin-failures|records|records-faults)\./,
  /^test\/groups\/(kafka-takeover|log-compatibility)\./,
  /^test\/share\/differential\./,
  /^test\/deploy\/(clusters|manifests|scripts)\./,
  /^test\/log\/dump-log\./,
  /^test\/security\/(clients|differential)\./,
  /^test\/testing\/secure\./,
  /^test\/quorum\/(metadata-log|standalone-directory)\./,
  /^test\/storage\/(busy|descriptors|kafka-format|kafka-takeover|lock|lock-java|produce-differential)\./,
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
