import { METADATA_VERSION_LATEST, metadataVersionName } from '../../metadata/metadata-version.ts'
import { ELR_VERSION, KRAFT_VERSION, METADATA_VERSION, supportedFeature } from '../../metadata/supported-features.ts'
import { finding, type MigrationFinding } from './findings.ts'

/** 3.9-IV0, the highest `metadata.version` of the oldest release that is tested in a mixed cluster. */
const oldestReleaseLevel = 21

const mirror = "Copy the data to a new cluster with 'odradek mirror create'."

/** The protocol does not show whether a cluster is hosted, so every report has this note. */
export const mirroringAlternative = finding(
  'note',
  'mirroring',
  [],
  'If you cannot replace the nodes, as with hosted Kafka, or cannot remove a blocker, mirror this cluster. Offsets stay the same.',
  "On a new Odradek cluster, run 'odradek mirror create', and switch with 'odradek mirror promote'. See docs/operations/mirroring.md.",
)

export const zooKeeperMode = finding(
  'blocker',
  'zookeeper-mode',
  [],
  'The cluster stores its metadata in ZooKeeper. Odradek and Kafka nodes can share a cluster only in KRaft mode.',
  "Complete Kafka's own migration to KRaft first, or stop the cluster and run 'odradek migrate from-zookeeper'.",
)

/** `finalized` holds the levels of a KRaft cluster. */
export function* featureFindings(finalized: ReadonlyMap<string, number>): Iterable<MigrationFinding> {
  // Kafka before 3.3 finalizes no metadata.version.
  for (const [name, level] of new Map([[METADATA_VERSION, 0], ...finalized])) {
    const { min, max } = supportedFeature(name) ?? { min: 0, max: 0 }
    const shown = (at: number): string => (name === METADATA_VERSION ? metadataVersionName(at) : String(at))
    if (level > max) {
      const message = `${name} is at level ${level}, and Odradek supports at most ${max}.`
      const remedy = `Run 'odradek cluster feature downgrade --feature ${name}=${max}'. If Kafka refuses: ${mirror}`
      yield finding('blocker', 'feature-too-new', [name], message, remedy)
    } else if (level < min) {
      const message = `${name} is at level ${level}, and Odradek needs at least ${min} (${shown(min)}).`
      yield finding(
        'blocker',
        'feature-too-old',
        [name],
        message,
        `Upgrade Kafka, and run 'odradek cluster feature upgrade --feature ${name}=${min}'.`,
      )
    }
  }
  if ((finalized.get(KRAFT_VERSION) ?? 0) === 0) {
    const message = 'The quorum is static, so controllers cannot be added or removed.'
    yield finding(
      'note',
      'static-quorum',
      [KRAFT_VERSION],
      message,
      'Swap the program on each controller, or upgrade kraft.version to 1 first.',
    )
  }
  if ((finalized.get(ELR_VERSION) ?? 0) === 0) {
    const message = 'Eligible leader replicas are off. Odradek relies on them when several nodes lose power.'
    yield finding('note', 'elr-disabled', [ELR_VERSION], message, `After the migration, upgrade ${ELR_VERSION} to 1.`)
  }
}

/** The protocol carries no release number, so the highest `metadata.version` that a node supports stands for its release. */
export function* releaseFindings(metadataVersionMax: number | undefined): Iterable<MigrationFinding> {
  if (metadataVersionMax === undefined) return
  if (metadataVersionMax > METADATA_VERSION_LATEST) {
    const message = `Kafka is newer than ${metadataVersionName(METADATA_VERSION_LATEST)}, and supports feature levels that Odradek does not.`
    yield finding('note', 'newer-kafka', [], message, 'Do not upgrade any feature before or during the migration.')
  } else if (metadataVersionMax < oldestReleaseLevel) {
    const message = `Kafka supports metadata.version only up to ${metadataVersionName(metadataVersionMax)}. A mixed cluster needs Kafka 3.9 or later.`
    yield finding('blocker', 'older-kafka', [], message, 'Upgrade Kafka first.')
  }
}
