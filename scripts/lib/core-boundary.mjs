// The replicated core gains no import of an optional feature (docs/internals/architecture.md). Each entry is the start of a path below src/.

const core = [
  'broker/api/fetch/',
  'broker/api/produce/',
  'broker/replicas/',
  'broker/replication/',
  'controller/state/brokers/',
  'controller/state/partitions/',
  'controller/state/unclean-recovery/',
  'log/',
  'metadata/',
]

/** A feature's file is not part of the core, even inside one of its directories. */
const features = {
  mirroring: [
    'broker/api/produce/shared-producer-ids.ts',
    'broker/api/produce/stored-copies.ts',
    'broker/mirroring/',
    'broker/redirect/',
    'controller/state/mirrors/',
    'log/seal.ts',
    'metadata/mirror',
    'metadata/promotions.ts',
    'metadata/redirect.ts',
    'metadata/site.ts',
    'metadata/switch-steps.ts',
    'protocol/messages/mirrors.ts',
    'protocol/messages/redirects.ts',
  ],
  'tiered storage': [
    'broker/tiered-storage/',
    'controller/state/tiering/',
    'log/both-tiers.ts',
    'log/remote/',
    'metadata/bucket-ownership.ts',
    'metadata/tiered-topics.ts',
  ],
  'mirroring and tiered storage': ['broker/replicas/features/'],
  queues: [
    'broker/api/produce/job-rules.ts',
    'broker/api/share/',
    'broker/metadata/queues.ts',
    'broker/share/',
    'broker/timers/',
    'coordinators/share/',
    'metadata/queue-parts.ts',
    'metadata/timer-topics.ts',
    'protocol/queues/',
  ],
  backups: ['metadata/last-backups.ts', 'protocol/messages/record-backup.ts'],
  'the schema registry': ['broker/schema-registry/', 'coordinators/schemas/', 'metadata/schema-ids.ts', 'schemas/'],
}

/** The imports that cross the boundary. This list only shrinks. @type {Record<string, string[]>} */
const toleratedImports = {
  'broker/api/fetch/fetch-read.ts': ['broker/replicas/features/replica-features.ts', 'log/both-tiers.ts', 'metadata/mirrors.ts'],
  'broker/api/fetch/fetch.ts': [
    'broker/replicas/features/recent-switch.ts',
    'broker/replicas/features/replica-features.ts',
    'log/both-tiers.ts',
  ],
  'broker/api/produce/produce.ts': [
    'broker/api/produce/job-rules.ts',
    'broker/api/produce/shared-producer-ids.ts',
    'broker/api/produce/stored-copies.ts',
    'metadata/site.ts',
  ],
  'broker/replicas/committed-read.ts': ['log/both-tiers.ts'],
  'broker/replicas/consumer-read.ts': ['log/both-tiers.ts'],
  'broker/replicas/hosted-partitions.ts': [
    'broker/replicas/features/mirror-rules.ts',
    'broker/replicas/features/replica-features.ts',
    'metadata/mirrors.ts',
  ],
  'broker/replicas/lost-records.ts': ['broker/replicas/features/mirror-rules.ts', 'metadata/mirrors.ts'],
  'broker/replicas/replica-manager.ts': ['broker/replicas/features/replica-features.ts'],
  'controller/state/brokers/broker-registration.ts': [
    'controller/state/mirrors/node-support.ts',
    'controller/state/tiering/tiering-rules.ts',
    'metadata/tiered-topics.ts',
  ],
  'metadata/controller-keys.ts': ['metadata/last-backups.ts', 'metadata/mirrors.ts', 'metadata/schema-ids.ts', 'metadata/tiered-topics.ts'],
  'metadata/quorum/recovery/recovered-records.ts': ['metadata/schema-ids.ts'],
  'metadata/recent-changes.ts': ['metadata/switch-steps.ts'],
  'metadata/saved-settings.ts': ['metadata/mirrors.ts'],
}

function featureOf(file) {
  return Object.entries(features).find(([, paths]) => paths.some((it) => file.startsWith(it)))?.[0]
}

function isCore(file) {
  return core.some((it) => file.startsWith(it)) && featureOf(file) === undefined
}

/**
 * Finds the core's new imports of a feature, and the tolerated ones that are gone.
 * @param {Map<string, string[]>} importsByFile with `import type`, and without tests
 */
export function boundaryProblems(importsByFile, tolerated = toleratedImports) {
  const problems = []
  for (const [file, imports] of importsByFile) {
    if (!isCore(file)) continue
    for (const target of new Set(imports)) {
      const feature = featureOf(target)
      if (feature === undefined || tolerated[file]?.includes(target)) continue
      const problem = `the replicated core may not import ${target} (${feature}): declare an interface here, such as ReplicaExtension`
      problems.push({ file, problem })
    }
  }
  for (const [file, targets] of Object.entries(tolerated)) {
    for (const target of targets.filter((it) => !importsByFile.get(file)?.includes(it)))
      problems.push({ file, problem: `no longer imports ${target}: remove that entry from scripts/lib/core-boundary.mjs` })
  }
  return problems
}
