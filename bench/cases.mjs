// The benchmark cases, as data. Every case uses three brokers, replication factor 3, min.insync.replicas=2 and acks=all.

/** @typedef {keyof typeof import('./workloads.mjs').workloads} Tool the name of a workload */
/** @typedef {{ title: string, unit: string, path: readonly string[] }} Figure a further row of the table, read from a result's details */
/**
 * @typedef {object} Case
 * @property {string} name
 * @property {string} title
 * @property {Tool} tool
 * @property {string} unit rates are better when higher, and all other units when lower
 * @property {boolean} needsJava
 * @property {Readonly<Record<string, number | boolean | string>>} settings with `megabytes`, all windows use one topic that starts at that size
 * @property {Readonly<Record<string, number>>} [topicSettings] the configuration of that topic
 * @property {boolean} warmsUp false for the cases that start processes, which are always cold
 * @property {number} warmUpWeight the case's share of the spare time; higher if it runs much code that no earlier case has run
 * @property {number} leadInSeconds unmeasured load at the start of each window
 * @property {number} seconds the length of a measured window
 * @property {{ odradek: number, kafka: number }} setUpSeconds the expected time for everything else in a window, such as creating a topic
 * @property {{ of: string, properties: Record<string, number> }} [kafkaVariant] repeats another case on Kafka alone, with these settings
 * @property {readonly Figure[]} figures
 */

/** @param {Pick<Case, 'name' | 'title' | 'tool' | 'unit' | 'settings'> & Partial<Case>} given @returns {Case} */
const defineCase = (given) => ({
  needsJava: true,
  warmsUp: true,
  warmUpWeight: 1,
  leadInSeconds: 1,
  seconds: 6,
  setUpSeconds: { odradek: 2, kafka: 3 },
  figures: [],
  ...given,
})

const cpuPerMB = (/** @type {string} */ what) => ({ title: `Broker CPU, ${what}`, unit: 'ms/MB', path: ['brokers', 'cpuMsPerMB'] })
const kibRecords = { partitions: 6, recordSize: 1024 }
const producing = { odradek: 4, kafka: 5 }

/** Odradek's defaults for failure detection. */
const odradekTimeouts = {
  'broker.heartbeat.interval.ms': 200,
  'broker.session.timeout.ms': 1300,
  'controller.quorum.election.backoff.max.ms': 500,
  'controller.quorum.election.timeout.ms': 500,
  'controller.quorum.fetch.timeout.ms': 700,
  'replica.lag.time.max.ms': 10_000,
}

const failover = defineCase({
  name: 'failover',
  title: 'Write outage after kill -9 of the leader',
  tool: 'produce-failover',
  unit: 'ms',
  settings: { intervalMs: 5 },
  warmsUp: false,
  leadInSeconds: 3,
  seconds: 10,
  setUpSeconds: { odradek: 3, kafka: 22 },
})

/** The same load without and with an fsync before each acknowledgement. @param {number} partitions */
function durabilityCases(partitions) {
  const common = {
    tool: /** @type {const} */ ('record-rate'),
    unit: 'records/s',
    needsJava: false,
    // The first batch of a partition creates files, so the topic starts with about one record in each
    settings: { partitions, recordSize: 100, batchBytes: 200, connections: 64, window: 1, megabytes: (partitions * 100) / 1e6 },
    setUpSeconds: { odradek: 3, kafka: 5 },
  }
  const title = `64 producers of single records, ${partitions} partitions`
  return [
    defineCase({ ...common, name: `single-${partitions}`, title }),
    defineCase({
      ...common,
      name: `durable-${partitions}`,
      title: `Durable writes (flush.messages=1), ${partitions} partitions`,
      topicSettings: { 'flush.messages': 1 },
    }),
  ]
}

/**
 * In execution order. Each case adds little code to what the earlier ones have warmed up.
 * The idle cluster costs more once it has the internal topics of transactions and groups, so those cases come late.
 * The failover cases come last, because a restarted JVM has lost its warm-up.
 * @type {readonly Case[]}
 */
export const cases = [
  defineCase({
    name: 'raw-16k',
    warmUpWeight: 2,
    title: 'Produce 16 KB batches',
    tool: 'raw-produce',
    unit: 'MB/s',
    needsJava: false,
    settings: { ...kibRecords, batchBytes: 16_000 },
    setUpSeconds: producing,
    figures: [cpuPerMB('producing 16 KB batches')],
  }),
  defineCase({
    name: 'raw-128k',
    title: 'Produce 128 KB batches',
    tool: 'raw-produce',
    unit: 'MB/s',
    needsJava: false,
    settings: { ...kibRecords, batchBytes: 128_000 },
    setUpSeconds: producing,
    figures: [cpuPerMB('producing 128 KB batches')],
  }),
  defineCase({
    name: 'small-records',
    title: 'Produce 100 B records in 128 KB batches',
    tool: 'raw-produce',
    unit: 'records/s',
    needsJava: false,
    settings: { partitions: 6, recordSize: 100, batchBytes: 128_000 },
    setUpSeconds: producing,
  }),
  ...['lz4', 'zstd'].map((codec) =>
    defineCase({
      name: codec,
      title: `Produce JSON in ${codec} batches, uncompressed size`,
      tool: 'raw-produce',
      unit: 'MB/s',
      needsJava: false,
      settings: { ...kibRecords, batchBytes: 64_000, codec, json: true },
      setUpSeconds: producing,
    }),
  ),
  defineCase({
    name: 'java-1k',
    warmUpWeight: 3,
    title: 'Produce 1 KiB records, Java defaults',
    tool: 'java-produce',
    unit: 'MB/s',
    settings: kibRecords,
    setUpSeconds: producing,
  }),
  defineCase({
    name: 'java-100',
    title: 'Produce 100 B records, Java defaults',
    tool: 'java-produce',
    unit: 'records/s',
    settings: { partitions: 6, recordSize: 100 },
    setUpSeconds: producing,
  }),
  defineCase({
    name: 'raw-fetch',
    title: 'Fetch from the page cache',
    tool: 'raw-fetch',
    unit: 'MB/s',
    needsJava: false,
    settings: { ...kibRecords, megabytes: 400 },
    figures: [cpuPerMB('fetching from the page cache')],
  }),
  defineCase({
    name: 'five-readers',
    title: 'Fetch from the page cache, sum of five readers',
    tool: 'raw-fetch',
    unit: 'MB/s',
    needsJava: false,
    settings: { ...kibRecords, megabytes: 400, readers: 5 },
  }),
  defineCase({
    name: 'consume-1k',
    title: 'Consume 1 KiB records, Java',
    tool: 'java-consume',
    unit: 'MB/s',
    settings: { ...kibRecords, megabytes: 400 },
  }),
  defineCase({
    name: 'consume-100',
    title: 'Consume 100 B records, Java',
    tool: 'java-consume',
    unit: 'records/s',
    settings: { partitions: 6, recordSize: 100, megabytes: 300 },
  }),
  defineCase({
    name: 'end-to-end-p99',
    warmUpWeight: 2,
    title: 'End-to-end latency of single records, p99, Java',
    tool: 'java-end-to-end',
    unit: 'ms',
    settings: { partitions: 1, recordSize: 512 },
  }),
  defineCase({
    name: 'ack-p99',
    title: 'Produce latency at 5,000 records/s, p99, Java',
    tool: 'java-latency',
    unit: 'ms',
    settings: { ...kibRecords, ratePerSecond: 5000 },
  }),
  defineCase({
    name: 'tls-produce',
    warmUpWeight: 2,
    title: 'Produce 1 KiB records over TLS, Java',
    tool: 'java-produce',
    unit: 'MB/s',
    settings: { ...kibRecords, tls: true },
    setUpSeconds: producing,
  }),
  defineCase({
    name: 'tls-consume',
    title: 'Consume 1 KiB records over TLS, Java',
    tool: 'java-consume',
    unit: 'MB/s',
    settings: { ...kibRecords, megabytes: 300, tls: true },
  }),
  ...durabilityCases(6),
  ...durabilityCases(200),
  defineCase({
    name: 'three-groups',
    warmUpWeight: 2,
    title: 'Produce with three groups reading at the log end, Java',
    tool: 'java-groups-produce',
    unit: 'MB/s',
    settings: { ...kibRecords, groups: 3 },
    setUpSeconds: { odradek: 5, kafka: 6 },
  }),
  defineCase({
    name: 'partitions',
    title: 'Produce 16 KB batches to 1,000 partitions',
    tool: 'many-partitions',
    unit: 'MB/s',
    needsJava: false,
    settings: { partitions: 1000, recordSize: 1024, batchBytes: 16_000 },
    leadInSeconds: 12,
    seconds: 20,
    setUpSeconds: { odradek: 95, kafka: 135 },
    figures: [
      cpuPerMB('producing 16 KB batches to 1,000 partitions'),
      { title: 'Idle CPU with 1,000 partitions', unit: '% of a core', path: ['idlePercent'] },
    ],
  }),
  defineCase({
    name: 'txn-16',
    title: 'Transactions of three records, 16 Java producers',
    tool: 'transaction-rate',
    unit: 'transactions/s',
    settings: { partitions: 3, recordSize: 1024, producers: 16 },
    leadInSeconds: 3,
    setUpSeconds: { odradek: 4, kafka: 8 },
  }),
  defineCase({
    name: 'share-consume',
    title: 'Consume 100 B records, 4 Java share consumers',
    tool: 'share-rate',
    unit: 'records/s',
    settings: { partitions: 6, recordSize: 100, batchBytes: 16_000, consumers: 4, records: 2_500_000 },
    leadInSeconds: 11,
    seconds: 7,
    setUpSeconds: { odradek: 12, kafka: 14 },
  }),
  defineCase({
    name: 'start-up',
    title: 'Start-up of a new cluster, until a topic is served',
    tool: 'start-up',
    unit: 's',
    needsJava: false,
    settings: {},
    warmsUp: false,
    seconds: 4,
    setUpSeconds: { odradek: 4, kafka: 22 },
    figures: [{ title: 'Resident memory of three idle nodes', unit: 'MiB', path: ['rssMiB'] }],
  }),
  failover,
  defineCase({
    name: 'share-failover',
    title: 'Share consumer outage after kill -9 of the leader',
    tool: 'share-failover',
    unit: 'ms',
    settings: { partitions: 1, recordSize: 100, batchBytes: 2_000, consumers: 1, maxPollRecords: 10, pollPauseMs: 5 },
    warmsUp: false,
    seconds: 20,
    setUpSeconds: { odradek: 10, kafka: 36 },
  }),
  defineCase({
    name: 'txn-failover',
    title: 'Commit outage after kill -9 of the transaction coordinator',
    tool: 'transaction-failover',
    unit: 'ms',
    settings: { partitions: 3, recordSize: 1024, producers: 1 },
    warmsUp: false,
    seconds: 20,
    setUpSeconds: { odradek: 6, kafka: 28 },
  }),
  {
    ...failover,
    name: 'failover-tuned',
    title: "Write outage after kill -9, Kafka with Odradek's timeouts",
    kafkaVariant: { of: failover.name, properties: odradekTimeouts },
  },
]

const caseSets = {
  quick: ['raw-16k', 'raw-128k', 'java-1k', 'raw-fetch', 'ack-p99'],
  default: [
    'raw-16k',
    'raw-128k',
    'small-records',
    'lz4',
    'zstd',
    'java-1k',
    'java-100',
    'raw-fetch',
    'consume-1k',
    'consume-100',
    'end-to-end-p99',
    'tls-produce',
    'tls-consume',
    'single-200',
    'durable-200',
    'three-groups',
    'start-up',
    'failover',
  ],
  all: cases.map(({ name }) => name),
}

/**
 * The cases whose names start with one of the prefixes, or without a prefix the cases of the set.
 * @param {readonly string[]} prefixes
 * @param {keyof typeof caseSets} [set]
 * @throws if a prefix matches no case
 */
export function selectCases(prefixes, set = 'default') {
  for (const prefix of prefixes) {
    if (!cases.some(({ name }) => name.startsWith(prefix))) {
      throw new Error(`no case name starts with ${prefix}; the cases are ${cases.map(({ name }) => name).join(', ')}`)
    }
  }
  if (prefixes.length > 0) return cases.filter(({ name }) => prefixes.some((prefix) => name.startsWith(prefix)))
  return cases.filter(({ name }) => caseSets[set].includes(name))
}
