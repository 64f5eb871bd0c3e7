import type { Millis } from '../base/units.ts'
import type { ReportProblem } from './primitives.ts'
import type { ServerValues } from './server-values.ts'

export type GroupMigrationPolicy = 'disabled' | 'downgrade' | 'upgrade' | 'bidirectional'
export type GroupAssignor = 'uniform' | 'range'

/** The group coordinator's settings (GroupCoordinatorConfig). Field names are Kafka's keys in camel case. */
export interface GroupConfigs {
  readonly groupCoordinatorRebalanceProtocols: readonly string[]
  /** `odradek.group.disconnect.timeout.ms`; -1 if disabled. */
  readonly groupDisconnectTimeoutMs: Millis
  /** `odradek.coordinator.standby.min.bytes`; -1 if disabled. The transaction coordinator uses it too. */
  readonly coordinatorStandbyMinBytes: number

  readonly groupMinSessionTimeoutMs: Millis
  readonly groupMaxSessionTimeoutMs: Millis
  readonly groupInitialRebalanceDelayMs: Millis
  readonly groupMaxSize: number

  readonly groupConsumerMaxSize: number
  /** The first is the default. */
  readonly groupConsumerAssignors: readonly GroupAssignor[]
  readonly groupConsumerMigrationPolicy: GroupMigrationPolicy
  readonly groupConsumerRegexRefreshIntervalMs: Millis
  readonly groupConsumerSessionTimeoutMs: Millis
  readonly groupConsumerMinSessionTimeoutMs: Millis
  readonly groupConsumerMaxSessionTimeoutMs: Millis
  readonly groupConsumerHeartbeatIntervalMs: Millis
  readonly groupConsumerMinHeartbeatIntervalMs: Millis
  readonly groupConsumerMaxHeartbeatIntervalMs: Millis
  readonly groupConsumerAssignmentIntervalMs: Millis
  readonly groupConsumerMinAssignmentIntervalMs: Millis
  readonly groupConsumerMaxAssignmentIntervalMs: Millis

  readonly groupShareMaxSize: number
  readonly groupShareInitializeRetryIntervalMs: Millis
  readonly groupShareSessionTimeoutMs: Millis
  readonly groupShareMinSessionTimeoutMs: Millis
  readonly groupShareMaxSessionTimeoutMs: Millis
  readonly groupShareHeartbeatIntervalMs: Millis
  readonly groupShareMinHeartbeatIntervalMs: Millis
  readonly groupShareMaxHeartbeatIntervalMs: Millis
  readonly groupShareAssignmentIntervalMs: Millis
  readonly groupShareMinAssignmentIntervalMs: Millis
  readonly groupShareMaxAssignmentIntervalMs: Millis

  readonly offsetMetadataMaxBytes: number
  readonly offsetsCommitTimeoutMs: Millis
  readonly offsetsLoadBufferSize: number
  /** `offsets.retention.minutes`, converted to milliseconds. */
  readonly offsetsRetentionMs: Millis
  /** `offsets.retention.minutes` is not set, so an older offset stays while a consumer could resume from it. */
  readonly keepsReadableOffsets: boolean
  readonly offsetsRetentionCheckIntervalMs: Millis
  /** The codec id in a batch's attributes: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd. */
  readonly offsetsTopicCompressionCodec: number
  readonly offsetsTopicNumPartitions: number
  readonly offsetsTopicReplicationFactor: number | null
  readonly offsetsTopicSegmentBytes: number
}

const minuteMs: Millis = 60_000

/** Builds the typed settings from validated values. */
export function groupConfigsOf(values: ServerValues): GroupConfigs {
  return {
    groupCoordinatorRebalanceProtocols: values.list('group.coordinator.rebalance.protocols'),
    groupDisconnectTimeoutMs: values.number('odradek.group.disconnect.timeout.ms'),
    coordinatorStandbyMinBytes: values.number('odradek.coordinator.standby.min.bytes'),
    groupMinSessionTimeoutMs: values.number('group.min.session.timeout.ms'),
    groupMaxSessionTimeoutMs: values.number('group.max.session.timeout.ms'),
    groupInitialRebalanceDelayMs: values.number('group.initial.rebalance.delay.ms'),
    groupMaxSize: values.number('group.max.size'),
    groupConsumerMaxSize: values.number('group.consumer.max.size'),
    groupConsumerAssignors: assignorsOf(values),
    groupConsumerMigrationPolicy: migrationPolicyOf(values.text('group.consumer.migration.policy')),
    groupConsumerRegexRefreshIntervalMs: values.number('group.consumer.regex.refresh.interval.ms'),
    groupConsumerSessionTimeoutMs: values.number('group.consumer.session.timeout.ms'),
    groupConsumerMinSessionTimeoutMs: values.number('group.consumer.min.session.timeout.ms'),
    groupConsumerMaxSessionTimeoutMs: values.number('group.consumer.max.session.timeout.ms'),
    groupConsumerHeartbeatIntervalMs: values.number('group.consumer.heartbeat.interval.ms'),
    groupConsumerMinHeartbeatIntervalMs: values.number('group.consumer.min.heartbeat.interval.ms'),
    groupConsumerMaxHeartbeatIntervalMs: values.number('group.consumer.max.heartbeat.interval.ms'),
    groupConsumerAssignmentIntervalMs: values.number('group.consumer.assignment.interval.ms'),
    groupConsumerMinAssignmentIntervalMs: values.number('group.consumer.min.assignment.interval.ms'),
    groupConsumerMaxAssignmentIntervalMs: values.number('group.consumer.max.assignment.interval.ms'),
    groupShareMaxSize: values.number('group.share.max.size'),
    groupShareInitializeRetryIntervalMs: values.number('group.share.initialize.retry.interval.ms'),
    groupShareSessionTimeoutMs: values.number('group.share.session.timeout.ms'),
    groupShareMinSessionTimeoutMs: values.number('group.share.min.session.timeout.ms'),
    groupShareMaxSessionTimeoutMs: values.number('group.share.max.session.timeout.ms'),
    groupShareHeartbeatIntervalMs: values.number('group.share.heartbeat.interval.ms'),
    groupShareMinHeartbeatIntervalMs: values.number('group.share.min.heartbeat.interval.ms'),
    groupShareMaxHeartbeatIntervalMs: values.number('group.share.max.heartbeat.interval.ms'),
    groupShareAssignmentIntervalMs: values.number('group.share.assignment.interval.ms'),
    groupShareMinAssignmentIntervalMs: values.number('group.share.min.assignment.interval.ms'),
    groupShareMaxAssignmentIntervalMs: values.number('group.share.max.assignment.interval.ms'),
    offsetMetadataMaxBytes: values.number('offset.metadata.max.bytes'),
    offsetsCommitTimeoutMs: values.number('offsets.commit.timeout.ms'),
    offsetsLoadBufferSize: values.number('offsets.load.buffer.size'),
    offsetsRetentionMs: values.number('offsets.retention.minutes') * minuteMs,
    keepsReadableOffsets: !values.has('offsets.retention.minutes'),
    offsetsRetentionCheckIntervalMs: values.number('offsets.retention.check.interval.ms'),
    offsetsTopicCompressionCodec: values.number('offsets.topic.compression.codec'),
    offsetsTopicNumPartitions: values.number('offsets.topic.num.partitions'),
    offsetsTopicReplicationFactor: values.numberIfSet('offsets.topic.replication.factor'),
    offsetsTopicSegmentBytes: values.number('offsets.topic.segment.bytes'),
  }
}

function assignorsOf(values: ServerValues): readonly GroupAssignor[] {
  const supported = values.list('group.consumer.assignors').flatMap((it) => assignorOf(it) ?? [])
  return supported.length > 0 ? supported : ['uniform', 'range']
}

/** Accepts an assignor's name or its Kafka class name. */
function assignorOf(text: string): GroupAssignor | undefined {
  switch (text) {
    case 'uniform':
    case 'org.apache.kafka.coordinator.group.assignor.UniformAssignor':
      return 'uniform'
    case 'range':
    case 'org.apache.kafka.coordinator.group.assignor.RangeAssignor':
      return 'range'
    default:
      return undefined
  }
}

function migrationPolicyOf(text: string | null): GroupMigrationPolicy {
  switch (text?.toLowerCase()) {
    case 'disabled':
      return 'disabled'
    case 'downgrade':
      return 'downgrade'
    case 'upgrade':
      return 'upgrade'
    default:
      return 'bidirectional'
  }
}

const codecMax = 4
const boundedSettings = ['heartbeat.interval.ms', 'session.timeout.ms', 'assignment.interval.ms']

/** Checks constraints between group keys, as the constructor of GroupCoordinatorConfig does. */
export function checkGroups(values: ServerValues, report: ReportProblem): void {
  for (const setting of boundedSettings) checkRange(values, 'consumer', setting, report)
  const heartbeat = values.number('group.consumer.heartbeat.interval.ms')
  if (heartbeat >= values.number('group.consumer.session.timeout.ms')) {
    report('group.consumer.heartbeat.interval.ms', "must be less than group.consumer.session.timeout.ms, or every member's session expires")
  }
  if (!values.list('group.coordinator.rebalance.protocols').includes('classic')) {
    report('group.coordinator.rebalance.protocols', 'must contain classic, which cannot be disabled; add it, or remove this setting')
  }
  const codec = values.number('offsets.topic.compression.codec')
  if (codec < 0 || codec > codecMax)
    report('offsets.topic.compression.codec', `is ${codec}; use 0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd)`)
}

function checkRange(values: ServerValues, type: 'consumer' | 'share', setting: string, report: ReportProblem): void {
  const [name, minName, maxName] = [`group.${type}.${setting}`, `group.${type}.min.${setting}`, `group.${type}.max.${setting}`]
  const [value, min, max] = [values.number(name), values.number(minName), values.number(maxName)]
  if (max < min) report(maxName, `must be at least ${minName} (${min})`)
  if (value < min) report(name, `must be at least ${minName} (${min})`)
  if (value > max) report(name, `must not be greater than ${maxName} (${max})`)
}

export function warnAboutGroups(values: ServerValues, warn: ReportProblem): void {
  if (values.number('group.min.session.timeout.ms') > values.number('group.max.session.timeout.ms')) {
    warn('group.min.session.timeout.ms', 'is greater than group.max.session.timeout.ms, so no member can join a classic group')
  }
  warnAboutShareGroups(values, warn)
  const unknown = values.list('group.consumer.assignors').filter((it) => assignorOf(it) === undefined)
  if (unknown.length > 0) {
    const used = assignorsOf(values).join(' and ')
    warn(
      'group.consumer.assignors',
      `lists ${unknown.join(', ')}, but custom assignor classes are not supported; groups use ${used}`,
      'java-plugin',
    )
  }
}

/** Kafka refuses to start with these values. Here they are warnings, because releases without share groups accepted them. */
function warnAboutShareGroups(values: ServerValues, warn: ReportProblem): void {
  for (const setting of boundedSettings)
    checkRange(values, 'share', setting, (name, problem) => warn(name, `${problem}; share groups use the bound`))
  if (values.number('group.share.heartbeat.interval.ms') >= values.number('group.share.session.timeout.ms')) {
    warn('group.share.heartbeat.interval.ms', "must be less than group.share.session.timeout.ms, or every member's session expires")
  }
  const simple = ['simple', 'org.apache.kafka.coordinator.group.assignor.SimpleAssignor']
  const unknown = values.list('group.share.assignors').filter((it) => !simple.includes(it))
  if (unknown.length > 0) {
    warn(
      'group.share.assignors',
      `lists ${unknown.join(', ')}, but custom assignor classes are not supported; share groups use simple`,
      'java-plugin',
    )
  }
}
