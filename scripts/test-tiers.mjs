// Assigns every test file to a tier, and decides which files run together.
// Paths are relative to the repository root; unit tests are named by their compiled file in dist/.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './prepare.mjs'

/** Tests of stock clients use about half a core each, so they run three at a time. */
const stockClients = /^test\/system\/compat\/(?!javascript-clients|groups-javascript|transactions-kafkajs)/

const campaign = /^test\/system\/simulation\/campaign\./

/** Needs more than Node (Java, Go, Python, kcat, ZooKeeper, Linux tools), or is too slow for the quick tier. */
const integration = [
  stockClients,
  campaign,
  /^test\/(broker|config|controller|log|metadata|protocol)\//,
  /^test\/(network\/abuse|node\/install|system\/(chaos|examples)|coordinators\/transactions)\//,
  /^test\/coordinators\/groups\/(record-bytes|record-definitions|kafka-takeover|kafkajs-rejoin|failover)\./,
  /^test\/(admin|api|node\/deploy)\//,
  /^test\/network\/security\/(clients|differential|host-ranges)\./,
  /^test\/coordinators\/share\/differential\./,
  /^test\/cli\/(admin|admin-failures|brokers|dev-plain|dev-secure|dev-terminal|records|records-faults|restore|signals)\./,
  /^test\/testing\/(helpers|secure)\./,
  /^test\/system\/mixed\/swap-short\./,
  /^test\/node\/(upgrade|object-store)\//,
  /^test\/system\/(mirroring|runbooks|tiered-storage)\//,
  /^dist\/broker\/log-dirs\/moves\/replica-moves\./,
  /^dist\/broker\/replicas\/mirror-replica\./,
  /^dist\/broker\/tiered-storage\/remote-log-manager\./,
  /^dist\/broker\/mirroring\/(fetch\/link-fetcher|mirror-service)\./,
  /^dist\/broker\/cluster-tests\/(broken-links|empty-disks|exporter-metrics|isolation|maintenance|metadata-recovery|metadata-history|metrics|mirror-states|mirror-sync|remote-reads|replica-repair|restore|set-aside|tiered-topics|topic-restore)\./,
  /^dist\/sim\/tiered-storage\/(replicas|restore|simulation)\./,
  /^dist\/broker\/cluster-tests\/(client-state|demotion|overload|stale-reads)\./,
  /^dist\/broker\/log-dirs\/corruption\./,
  /^dist\/broker\/cluster-tests\/(corrupt-last-replica|missing-volumes)\./,
  /^dist\/admin\/schema-registry\//,
  /^dist\/broker\/client-workarounds\/platformatic\//,
  /^dist\/log\/compaction\/crash\./,
  /^dist\/schemas\/(avro|protobuf)\//,
  /^dist\/controller\/slow-hardware\./,
  /^dist\/metadata\/quorum\/partial-faults\./,
  /^dist\/metadata\/quorum\/recovery\//,
  /^dist\/metadata\/zookeeper\/quorum\/(foreign-writes|server-settings|simulation|write-cluster)\./,
  /^dist\/metadata\/raft\/simulation\./,
  /^dist\/sim\/boundaries\/boundaries\./,
  /^dist\/sim\/campaign\/campaign\./,
  /^dist\/sim\/campaign\/share\/injected-bugs\./,
  /^dist\/sim\/(log-crash|quorum-power-loss|sliced-failover|slow-quorum|timeline)\./,
  /^dist\/sim\/(groups\/simulation|history\/valid-history|mirroring\/commands|replication\/simulation|zookeeper\/simulate)\./,
  /^dist\/testing\/host\/(faults|storage)\./,
]

/** Too slow for CI, or tests the project's tools instead of the product. */
const full = [
  /^test\/(performance\/bench|system\/sabotage)\//,
  /^test\/cli\/(brokers-secure|demo|demo-sites)\./,
  /^test\/system\/chaos\/hosts\./,
  /^test\/system\/mirroring\/(from-kafka|to-zookeeper)\./,
  /^test\/network\/abuse\/client-state\./,
  /^test\/node\/deploy\/image\./,
  /^test\/broker\/failover\/(oauthbearer|repair|secured)\./,
  /^test\/system\/mixed\/kafka-[\d.]+\.test/,
  /^test\/system\/mixed\/(broker-controller|kill|move-partitions|quorum|swap)\.test/,
  /^test\/metadata\/quorum\/(large-requests|stalled-appends|standalone-directory)\./,
  /^test\/network\/security\/recording\./,
  /^test\/log\/(busy|compaction|corruption|kafka-takeover|lock-java|power-cut)\./,
  /^test\/coordinators\/groups\/(accounting|assignors|log-compatibility|scale)\./,
  /^test\/system\/compat\/(controller-tools|schema-registry)\./,
  /^test\/coordinators\/transactions\/recording\./,
  /^test\/metadata\/zookeeper\/(blackhole|dev|dynamic-quorum-migration|kafka-migration|security|work)\./,
  /^dist\/log\/crash-points\/directory-move\./,
  /^dist\/log\/crash-points\/enumeration\./,
  /^dist\/sim\/large-cluster\./,
]

/** Runs again in the full tier, with more seeds, scenarios or variants. */
const againInFull = [
  campaign,
  /^test\/system\/compat\/(groups-franz-go|groups-python|transactions-streams)\./,
  /^test\/node\/install\//,
  /^test\/system\/(chaos\/chaos|examples\/testing)\./,
  /^test\/log\/(differential|produce-differential)\./,
  /^dist\/metadata\/zookeeper\/quorum\/simulation\./,
]

/**
 * Files with real processes that run two at a time. List a file here if it mostly waits (for timeouts, rebalances or other programs) and
 * still passes on a busy machine. A file that limits an outage, forbids elections or keeps both cores busy must run alone.
 */
const paired = [
  /^test\/(config|controller|protocol|system\/examples|node\/install|coordinators\/transactions)\//,
  /^test\/metadata\/zookeeper\/(?!cluster|server-settings)/,
  /^test\/(admin|api|node\/deploy)\//,
  /^test\/cli\/(admin|admin-failures|records|records-faults|restore)\./,
  /^test\/coordinators\/groups\/(assignors|record-bytes|record-definitions|kafka-takeover|log-compatibility)\./,
  /^test\/coordinators\/share\/differential\./,
  /^test\/network\/security\/(clients|differential)\./,
  /^test\/testing\/(helpers|secure)\./,
  /^test\/metadata\/quorum\/(metadata-log|standalone-directory)\./,
  /^test\/system\/mirroring\/commands\./,
  /^test\/system\/runbooks\//,
  /^test\/log\/(busy|descriptors|dump-log|kafka-format|kafka-takeover|lock|lock-java|produce-differential)\./,
]

const matches = (file, patterns) => patterns.some((pattern) => pattern.test(file))
const isQuick = (file) => tiersOf(file).includes('quick')

/** The share of the machine that a file reserves while it runs. @param {string} file */
export function loadOf(file) {
  if (stockClients.test(file)) return 1 / 3
  return file.startsWith('dist/') || isQuick(file) || matches(file, paired) ? 1 / 2 : 1
}

/** These unit tests use real time, sockets, threads or signals, so each file gets its own process. */
const usesRealSystem = /^dist\/(node|testing)\//

/** Top-level hooks, V8 flags, loaded packages, the working directory and global mocks are shared by all files of a process. */
const usesProcessState = /^(before|after)(Each)?\(|node:v8|lazy-package|process\.chdir|(?<!\.)\bmock\.(method|timers)/m

/** Long simulations need only CPU time, and pass however slowly they run. @param {string} file */
export const isBackground = (file) => campaign.test(file) || (file.startsWith('dist/') && !isQuick(file) && !usesRealSystem.test(file))

/** The name of the batch whose process a unit test file shares, or undefined if the file needs its own. @param {string} file */
export function batchOf(file) {
  if (!file.startsWith('dist/') || usesRealSystem.test(file) || usesProcessState.test(readFileSync(join(root, file), 'utf8')))
    return undefined
  return `${isBackground(file) ? 'simulations' : 'unit tests'} of src/${file.split('/')[1]}`
}

/** @param {string} file */
export const downloadsPackages = (file) => /^test\/(node\/(install|upgrade|deploy\/image)|system\/examples\/testing\.)/.test(file)

/** `env` holds defaults: a variable that is already set wins. The files of `overZooKeeper` run once more, over a ZooKeeper ensemble. */
export const tiers = {
  quick: { env: { ODRADEK_CLUSTERS: '5' } },
  integration: {
    env: { ODRADEK_CLUSTERS: '15', ODRADEK_SCENARIOS: '5', ODRADEK_SEQUENCES: '1' },
    overZooKeeper: /^test\/system\/compat\/java-clients\./,
  },
  full: {
    env: { ODRADEK_CLUSTERS: '835', ODRADEK_SCENARIOS: '30', ODRADEK_SEQUENCES: '6', ODRADEK_SEEDS: '200', ODRADEK_KILLS: '12' },
    overZooKeeper:
      /^test\/(system\/compat\/(kcat|transactions-(clients|java|streams|tools))|broker\/failover\/repair|coordinators\/groups\/differential)\./,
  },
}

/** The names of the tiers that run a file. A file that no pattern matches is in the quick tier. @param {string} file */
export function tiersOf(file) {
  if (matches(file, full)) return ['full']
  const tier = matches(file, integration) ? 'integration' : 'quick'
  return matches(file, againInFull) ? [tier, 'full'] : [tier]
}

/** All test files, sorted, with forward slashes on every platform. Throws if a pattern is stale: a renamed file would change its tier. */
export function testFiles() {
  const below = (directory, suffix) =>
    readdirSync(join(root, directory), { recursive: true, encoding: 'utf8' })
      .map((name) => `${directory}/${name.replaceAll('\\', '/')}`)
      .filter((name) => name.endsWith(suffix) && !name.includes('/node_modules/'))
  const files = [...below('dist', '.test.js'), ...below('test', '.test.mjs')].sort((a, b) => (a < b ? -1 : 1))
  const stale = [...integration, ...full, ...againInFull, ...paired].find((pattern) => !files.some((file) => pattern.test(file)))
  if (stale !== undefined) throw new Error(`${stale} in scripts/test-tiers.mjs matches no test file`)
  return files
}
