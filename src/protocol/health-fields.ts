// The tagged fields in which nodes report maintenance, certificates, full disks and tiering to `health` (decision 0082).
import { backupFields } from './messages/record-backup.ts'
import { PrivateField } from './private-field.ts'
import { array, bool, int32, int64, type Message, string, structs, type Tagged } from './schema.ts'

/** In a DescribeLogDirs or ListPartitionReassignments request: asks the broker or the active controller for its report. */
export const healthRequestField = new PrivateField('HealthRequest', {})

/** In the response. A controller that sends it also applies maintenance. */
export const healthReportField = new PrivateField('HealthReport', {
  brokersInMaintenance: array('0+', 'int32'),
  /** The node's certificates that expire soon or have expired, by its own clock. */
  certificates: structs('0+', {
    owner: string('0+'),
    subject: string('0+'),
    isTrustAnchor: bool('0+'),
    expiresAt: int64('0+'),
    isExpired: bool('0+'),
  }),
})

/** Beside the report: the conditions that the node itself has found. `kind` is a problem kind of `health`, and `message` has the remedy. */
export const findingsField = new PrivateField('Findings', {
  findings: structs('0+', {
    kind: string('0+'),
    message: string('0+'),
    nodes: array('0+', 'int32'),
    partitions: array('0+', 'string'),
    /** The cluster stays healthy. */
    isWarning: bool('0+'),
  }),
})
export type NodeFinding = Message<typeof findingsField.schema>['findings'][number]

/**
 * In a `recovery-in-progress` finding: the most records that retention and compaction delete when the recovery ends. The general finding has
 * an empty list, which distinguishes a broker with nothing to delete from one that does not report.
 */
export const pausedCleanupField = new PrivateField('PausedCleanup', {
  partitions: structs('0+', { name: string('0+'), records: int64('0+') }),
})

/** Beside a broker's report, once there has been a backup. Oldest first. */
export const lastBackupsField = new PrivateField('LastBackups', { backups: structs('0+', { ...backupFields, ageMs: int64('0+') }) })
export type BackupAge = Message<typeof lastBackupsField.schema>['backups'][number]

/** Beside a broker's report, once the supervisor of `odradek server --brokers N` has restarted it. Kubernetes does not see such a restart. */
export const restartsField = new PrivateField('Restarts', { restarts: int32('0+') })

export type HealthReport = Message<typeof healthReportField.schema> & {
  readonly findings?: readonly NodeFinding[]
  readonly backups?: readonly BackupAge[]
  readonly restarts?: number
}

export function healthReportOf(response: Tagged): HealthReport | null {
  const report = healthReportField.read(response)
  return report && { ...report, ...findingsField.read(response), ...lastBackupsField.read(response), ...restartsField.read(response) }
}

/** In a directory's result of DescribeLogDirs, if the request asks for the report: the directory rejects appends for lack of space. */
export const fullDirectoryField = new PrivateField('FullDirectory', {})

/** In a DescribeLogDirs response, if the request asks for the report: each tiered topic with a replica on the broker. */
export const tieredTopicsField = new PrivateField('TieredTopics', {
  topics: structs('0+', {
    name: string('0+'),
    /** The sum over the broker's leader partitions. */
    uploadLagBytes: int64('0+'),
    /** The maximum over the broker's leader partitions. */
    uploadLagMs: int64('0+'),
    /** The failure of one replica; empty if none fails. */
    problem: string('0+'),
    /** The problem puts records at risk. It takes precedence over the problems of other replicas. */
    isUnsafe: bool('0+', { tag: 0 }),
  }),
})
export type TieredTopicHealth = Message<typeof tieredTopicsField.schema>['topics'][number]

/** Empty in a DescribeLogDirs request. The response then lists the connected kafkajs producers that do not use `odradek/kafkajs`. */
export const kafkajsProducersField = new PrivateField('KafkajsProducers', {
  producers: structs('0+', { clientId: string('0+'), host: string('0+') }),
})

/** Empty in a DescribeLogDirs request. The response then has the `SlowReadCause`, which is empty if the broker can use sendfile. */
export const slowReadsField = new PrivateField('SlowReads', { cause: string('0+') })
