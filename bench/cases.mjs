// The benchmark cases, as data. A goal is either a ratio of Odradek's result to Kafka's in the same run, or an absolute figure. Every case
// uses three brokers, replication factor 3, min.insync.replicas=2 and acks=all.
// `tool` names a workload in `workloads.mjs`. `amount` is the size of the workload in a full run and in a quick run (null: a quick run
// skips the case).

/** @typedef {{ of: 'ratio' | 'figure', rule: 'at-least' | 'at-most', value: number }} Goal */
/** @typedef {keyof typeof import('./workloads.mjs').workloads} Tool the name of a workload */
/** @typedef {Readonly<Record<string, number | string | readonly number[]>>} Settings */
/** @typedef {'more' | 'less'} Better whether higher or lower results are better */
/**
 * @typedef {object} Case
 * @property {string} name
 * @property {string} title
 * @property {Tool} tool
 * @property {string} unit
 * @property {Better} better
 * @property {boolean} needsJava Kafka's tools or Java clients generate the load
 * @property {boolean} needsDisk the case reads data that is not in the page cache
 * @property {Settings} settings
 * @property {{ full: number, quick: number | null }} amount records for Kafka's tools and share consumers, otherwise seconds
 * @property {number} seconds the approximate duration for one system in a full run, including set-up
 * @property {Goal | null} goal null: the result is reported without a goal
 */

const large = { 'batch.size': 131_072, 'linger.ms': 10 }
const ratio = (/** @type {Goal['rule']} */ rule, /** @type {number} */ value) => /** @type {Goal} */ ({ of: 'ratio', rule, value })
const figure = (/** @type {Goal['rule']} */ rule, /** @type {number} */ value) => /** @type {Goal} */ ({ of: 'figure', rule, value })

const javaTools = new Set([
  'producer-perf',
  'consumer-perf',
  'end-to-end',
  'transaction-rate',
  'transaction-failover',
  'share-rate',
  'share-failover',
])
const coldTools = new Set(['raw-cold', 'gaps-cold'])

/** @param {Omit<Case, 'needsJava' | 'needsDisk' | 'better'> & { better?: Better }} benchCase @returns {Case} */
const defineCase = (benchCase) => ({
  needsJava: javaTools.has(benchCase.tool),
  needsDisk: coldTools.has(benchCase.tool),
  better: benchCase.goal?.rule === 'at-most' ? 'less' : 'more',
  ...benchCase,
})

/** @type {readonly Case[]} */
const withJava = [
  defineCase({
    name: 'java-1k',
    title: 'produce 1 KiB records, Java defaults',
    tool: 'producer-perf',
    unit: 'MB/s',
    settings: { recordSize: 1024 },
    amount: { full: 500_000, quick: 5_000 },
    seconds: 30,
    goal: ratio('at-least', 2),
  }),
  defineCase({
    name: 'java-100',
    title: 'produce 100 B records, Java defaults',
    tool: 'producer-perf',
    unit: 'records/s',
    settings: { recordSize: 100 },
    amount: { full: 4_000_000, quick: null },
    seconds: 30,
    goal: ratio('at-least', 2),
  }),
  defineCase({
    name: 'java-1k-128k',
    title: 'produce 1 KiB records, Java, 128 KiB batches',
    tool: 'producer-perf',
    unit: 'MB/s',
    settings: { recordSize: 1024, ...large },
    amount: { full: 1_000_000, quick: null },
    seconds: 25,
    goal: ratio('at-least', 1.5),
  }),
  defineCase({
    name: 'java-100-128k',
    title: 'produce 100 B records, Java, 128 KiB batches',
    tool: 'producer-perf',
    unit: 'records/s',
    settings: { recordSize: 100, ...large },
    amount: { full: 10_000_000, quick: null },
    seconds: 25,
    goal: ratio('at-least', 1.5),
  }),
  defineCase({
    name: 'java-lz4',
    title: 'produce 1 KiB records, Java, lz4, 128 KiB batches',
    tool: 'producer-perf',
    unit: 'MB/s',
    settings: { recordSize: 1024, 'batch.size': 131_072, 'compression.type': 'lz4' },
    amount: { full: 1_000_000, quick: null },
    seconds: 30,
    goal: ratio('at-least', 1.5),
  }),
  defineCase({
    name: 'consume-1k',
    title: 'consume 1 KiB records, Java',
    tool: 'consumer-perf',
    unit: 'MB/s',
    settings: { recordSize: 1024 },
    amount: { full: 2_000_000, quick: null },
    seconds: 35,
    goal: ratio('at-least', 1.2),
  }),
  defineCase({
    name: 'consume-100',
    title: 'consume 100 B records, Java',
    tool: 'consumer-perf',
    unit: 'records/s',
    settings: { recordSize: 100 },
    amount: { full: 10_000_000, quick: null },
    seconds: 30,
    goal: ratio('at-least', 1.2),
  }),
  defineCase({
    name: 'tls-produce',
    title: 'produce 1 KiB records with TLS, Java defaults',
    tool: 'producer-perf',
    unit: 'MB/s',
    settings: { recordSize: 1024, security: 'tls' },
    amount: { full: 500_000, quick: null },
    seconds: 35,
    goal: ratio('at-least', 1),
  }),
  defineCase({
    name: 'tls-consume',
    title: 'consume 1 KiB records with TLS, Java',
    tool: 'consumer-perf',
    unit: 'MB/s',
    settings: { recordSize: 1024, security: 'tls' },
    amount: { full: 1_000_000, quick: null },
    seconds: 35,
    goal: ratio('at-least', 1),
  }),
  defineCase({
    name: 'ack-p99',
    title: 'p99 produce latency at 5,000 records/s, Java',
    tool: 'producer-perf',
    unit: 'ms',
    settings: { recordSize: 1024, throughput: 5000 },
    amount: { full: 150_000, quick: null },
    seconds: 40,
    goal: ratio('at-most', 0.3),
  }),
  defineCase({
    name: 'end-to-end-p99',
    title: 'p99 end-to-end latency, one record at a time, Java',
    tool: 'end-to-end',
    unit: 'ms',
    settings: { recordSize: 512 },
    amount: { full: 10_000, quick: null },
    seconds: 35,
    goal: ratio('at-most', 0.5),
  }),
]

const perBroker = { partitions: 6, connections: 3, window: 5, recordSize: 1024 }

/** @type {readonly Case[]} */
const raw = [
  defineCase({
    name: 'raw-16k',
    title: 'produce 16 KB batches of 1 KiB records',
    tool: 'raw-produce',
    unit: 'MB/s',
    settings: { ...perBroker, batchBytes: 16_000 },
    amount: { full: 10, quick: 1.5 },
    seconds: 18,
    goal: ratio('at-least', 5),
  }),
  defineCase({
    name: 'raw-128k',
    title: 'produce 128 KB batches of 1 KiB records',
    tool: 'raw-produce',
    unit: 'MB/s',
    settings: { ...perBroker, batchBytes: 128_000 },
    amount: { full: 10, quick: null },
    seconds: 18,
    goal: ratio('at-least', 5),
  }),
  defineCase({
    name: 'raw-900k',
    title: 'produce 900 KB batches of 1 KiB records',
    tool: 'raw-produce',
    unit: 'MB/s',
    settings: { ...perBroker, batchBytes: 900_000 },
    amount: { full: 10, quick: 1.5 },
    seconds: 20,
    goal: ratio('at-least', 2.5),
  }),
  defineCase({
    name: 'raw-100',
    title: 'produce 100 B records, best batch size',
    tool: 'raw-best',
    unit: 'records/s',
    settings: { ...perBroker, recordSize: 100, batches: [128_000, 400_000, 900_000] },
    amount: { full: 6, quick: null },
    seconds: 40,
    goal: figure('at-least', 3_000_000),
  }),
  defineCase({
    name: 'raw-ack-p99',
    title: 'p99 produce latency at 500 batches/s of 10 KiB',
    tool: 'raw-latency',
    unit: 'ms',
    settings: { ...perBroker, batchBytes: 10_600, ratePerSecond: 500 },
    amount: { full: 20, quick: 1.5 },
    seconds: 28,
    goal: ratio('at-most', 0.3),
  }),
  defineCase({
    name: 'cpu',
    title: 'broker CPU time per produced MB',
    tool: 'raw-cost',
    unit: 'ms/MB',
    settings: { ...perBroker, batchBytes: 128_000 },
    amount: { full: 10, quick: null },
    seconds: 18,
    goal: ratio('at-most', 0.5),
  }),
  defineCase({
    name: 'raw-fetch',
    title: 'fetch from the page cache',
    tool: 'raw-fetch',
    unit: 'MB/s',
    settings: { ...perBroker, batchBytes: 128_000, megabytes: 1000 },
    amount: { full: 20, quick: 1.5 },
    seconds: 25,
    goal: null,
  }),
  defineCase({
    name: 'tail',
    title: 'fetch at the log end while producing 128 KB batches',
    tool: 'raw-tail',
    unit: 'MB/s',
    settings: { ...perBroker, batchBytes: 128_000 },
    amount: { full: 10, quick: null },
    seconds: 20,
    goal: null,
  }),
  defineCase({
    name: 'cold',
    title: 'p99 produce latency at 500 batches/s while reading another topic from disk',
    tool: 'raw-cold',
    unit: 'ms',
    settings: { ...perBroker, batchBytes: 128_000, megabytes: 1000, ratePerSecond: 500 },
    amount: { full: 15, quick: null },
    seconds: 45,
    better: 'less',
    goal: null,
  }),
  defineCase({
    name: 'connections',
    title: 'CPU per record, 500 connections relative to 3',
    tool: 'raw-connections',
    unit: '×',
    settings: { partitions: 6, recordSize: 1024, batchBytes: 16_000, to: 500 },
    amount: { full: 8, quick: null },
    seconds: 30,
    goal: figure('at-most', 1.3),
  }),
  defineCase({
    name: 'acls',
    title: 'CPU per record, 10,000 ACLs relative to no authorizer',
    tool: 'raw-acls',
    unit: '×',
    settings: { ...perBroker, batchBytes: 16_000, acls: 10_000 },
    amount: { full: 4, quick: null },
    seconds: 80,
    goal: figure('at-most', 1.05),
  }),
  defineCase({
    name: 'partitions',
    title: 'CPU per record, 1,000 partitions relative to 1',
    tool: 'raw-partitions',
    unit: '×',
    settings: { recordSize: 1024, batchBytes: 16_000, to: 1000 },
    amount: { full: 8, quick: null },
    seconds: 70,
    goal: figure('at-most', 1.3),
  }),
]

/** @param {string} name @param {string} activity @param {Tool} tool @param {Settings} settings @param {number} seconds */
const stallCase = (name, activity, tool, settings, seconds) =>
  defineCase({
    name: `gaps-${name}`,
    title: `p99 latency of a trivial request while ${activity}`,
    tool,
    unit: 'ms',
    settings,
    amount: { full: 10, quick: null },
    seconds,
    goal: figure('at-most', 20),
  })

/** @type {readonly Case[]} */
const stallCases = [
  stallCase('requests', 'receiving a 100 MB request per second', 'gaps-requests', { recordSize: 1024, batchBytes: 100_000_000 }, 40),
  stallCase('cold', 'reading 1 GB from disk', 'gaps-cold', { partitions: 6, recordSize: 1024, megabytes: 1000 }, 50),
  stallCase('creation', 'creating 1,000 partitions', 'gaps-creation', { partitions: 1000 }, 40),
  stallCase('compaction', 'compacting', 'gaps-compaction', { partitions: 6, recordSize: 1024, megabytes: 1000 }, 40),
]

/** @type {readonly Case[]} */
const processes = [
  defineCase({
    name: 'idle',
    title: 'idle CPU with 1,000 partitions',
    tool: 'idle',
    unit: '% of a core',
    settings: { partitions: 1000 },
    amount: { full: 30, quick: null },
    seconds: 45,
    goal: figure('at-most', 3),
  }),
  defineCase({
    name: 'start-up',
    title: 'start-up with 1,000 partitions after a clean shutdown',
    tool: 'start-up',
    unit: 's',
    settings: { partitions: 1000 },
    amount: { full: 1, quick: null },
    seconds: 35,
    goal: figure('at-most', 3),
  }),
]

const smallTransactions = { partitions: 3, recordSize: 1024 }

/** @param {string} name @param {string} who @param {number} producers @param {number} warmUpSeconds */
const transactionCase = (name, who, producers, warmUpSeconds) =>
  defineCase({
    name,
    title: `commit transactions of three 1 KiB records, ${who}, Java`,
    tool: 'transaction-rate',
    unit: 'transactions/s',
    settings: { ...smallTransactions, producers, warmUpSeconds },
    amount: { full: 10, quick: null },
    seconds: 16 + warmUpSeconds,
    goal: ratio('at-least', 1.5),
  })

/** The case with more producers comes first, because it warms up the brokers' transaction code sooner. @type {readonly Case[]} */
const transactions = [transactionCase('txn-16', '16 producers', 16, 20), transactionCase('txn-single', 'one producer', 1, 8)]

const transactionFailover = defineCase({
  name: 'txn-failover',
  title: 'time until commits resume after SIGKILL of the transaction coordinator, Java',
  tool: 'transaction-failover',
  unit: 'ms',
  settings: { ...smallTransactions, producers: 1, warmUpSeconds: 3 },
  amount: { full: 3, quick: null },
  seconds: 20,
  goal: figure('at-most', 500),
})

const shareRate = defineCase({
  name: 'share-consume',
  title: 'consume and accept 100 B records, 4 share consumers, Java',
  tool: 'share-rate',
  unit: 'records/s',
  settings: { recordSize: 100, batchBytes: 16_000, partitions: 6, consumers: 4 },
  amount: { full: 8_000_000, quick: null },
  seconds: 50,
  goal: ratio('at-least', 1.2),
})

const shareFailover = defineCase({
  name: 'share-failover',
  title: 'time until delivery to a share consumer resumes after SIGKILL of the leader, Java',
  tool: 'share-failover',
  unit: 'ms',
  settings: { recordSize: 100, batchBytes: 2_000, partitions: 1, consumers: 1, maxPollRecords: 10, pollPauseMs: 5 },
  amount: { full: 800_000, quick: null },
  seconds: 70,
  goal: figure('at-most', 500),
})

/** In execution order. Cases that restart the cluster come last. @type {readonly Case[]} */
export const cases = [...withJava, ...raw, ...stallCases, ...transactions, shareRate, ...processes, shareFailover, transactionFailover]

/**
 * The cases whose names start with one of the prefixes, or all cases if there is no prefix.
 * @param {readonly string[]} prefixes
 * @param {boolean} quick
 * @throws if a prefix matches no case
 */
export function selectCases(prefixes, quick) {
  for (const prefix of prefixes) {
    if (!cases.some(({ name }) => name.startsWith(prefix))) {
      throw new Error(`no case name starts with ${prefix}; the cases are ${cases.map(({ name }) => name).join(', ')}`)
    }
  }
  // A case that is selected by name also runs in a quick run
  if (prefixes.length > 0) return cases.filter(({ name }) => prefixes.some((prefix) => name.startsWith(prefix)))
  return cases.filter(({ amount }) => !quick || amount.quick !== null)
}

/**
 * The size of a case's workload. A case that quick runs normally skip runs at a tenth of its size when selected by name.
 * @param {Case} given
 * @param {boolean} quick
 */
export function amountOf({ amount }, quick) {
  return quick ? (amount.quick ?? Math.ceil(amount.full / 10)) : amount.full
}

/** Whether a result meets its goal. @param {Goal} goal @param {number} ours @param {number} kafka used only for ratios */
export function meets(goal, ours, kafka) {
  const value = goal.of === 'ratio' ? ours / kafka : ours
  return goal.rule === 'at-least' ? value >= goal.value : value <= goal.value
}
