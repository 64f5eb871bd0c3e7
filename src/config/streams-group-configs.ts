import type { Millis } from '../base/units.ts'
import type { ReportProblem } from './primitives.ts'
import type { ServerValues } from './server-values.ts'

/** The broker's `group.streams.…` settings. Field names are Kafka's keys in camel case. */
export interface StreamsGroupConfigs {
  readonly groupStreamsMaxSize: number
  readonly groupStreamsSessionTimeoutMs: Millis
  readonly groupStreamsMinSessionTimeoutMs: Millis
  readonly groupStreamsMaxSessionTimeoutMs: Millis
  readonly groupStreamsHeartbeatIntervalMs: Millis
  readonly groupStreamsMinHeartbeatIntervalMs: Millis
  readonly groupStreamsMaxHeartbeatIntervalMs: Millis
  readonly groupStreamsAssignmentIntervalMs: Millis
  readonly groupStreamsMinAssignmentIntervalMs: Millis
  readonly groupStreamsMaxAssignmentIntervalMs: Millis
  readonly groupStreamsInitialRebalanceDelayMs: Millis
  readonly groupStreamsNumStandbyReplicas: number
  readonly groupStreamsMaxStandbyReplicas: number
  readonly groupStreamsTaskOffsetIntervalMs: Millis
  readonly groupStreamsMinTaskOffsetIntervalMs: Millis
  readonly groupStreamsAcceptableRecoveryLag: number
  readonly groupStreamsRackAwareAssignmentTags: readonly string[]
}

export function streamsGroupConfigsOf(values: ServerValues): StreamsGroupConfigs {
  return {
    groupStreamsMaxSize: values.number('group.streams.max.size'),
    groupStreamsSessionTimeoutMs: values.number('group.streams.session.timeout.ms'),
    groupStreamsMinSessionTimeoutMs: values.number('group.streams.min.session.timeout.ms'),
    groupStreamsMaxSessionTimeoutMs: values.number('group.streams.max.session.timeout.ms'),
    groupStreamsHeartbeatIntervalMs: values.number('group.streams.heartbeat.interval.ms'),
    groupStreamsMinHeartbeatIntervalMs: values.number('group.streams.min.heartbeat.interval.ms'),
    groupStreamsMaxHeartbeatIntervalMs: values.number('group.streams.max.heartbeat.interval.ms'),
    groupStreamsAssignmentIntervalMs: values.number('group.streams.assignment.interval.ms'),
    groupStreamsMinAssignmentIntervalMs: values.number('group.streams.min.assignment.interval.ms'),
    groupStreamsMaxAssignmentIntervalMs: values.number('group.streams.max.assignment.interval.ms'),
    groupStreamsInitialRebalanceDelayMs: values.number('group.streams.initial.rebalance.delay.ms'),
    groupStreamsNumStandbyReplicas: values.number('group.streams.num.standby.replicas'),
    groupStreamsMaxStandbyReplicas: values.number('group.streams.max.standby.replicas'),
    groupStreamsTaskOffsetIntervalMs: values.number('group.streams.task.offset.interval.ms'),
    groupStreamsMinTaskOffsetIntervalMs: values.number('group.streams.min.task.offset.interval.ms'),
    groupStreamsAcceptableRecoveryLag: values.number('group.streams.acceptable.recovery.lag'),
    groupStreamsRackAwareAssignmentTags: values.list('group.streams.rack.aware.assignment.tags'),
  }
}

/** The broker defaults that have bounds. All names follow `group.streams.`. */
const boundedDefaults: readonly { readonly setting: string; readonly min?: string; readonly max?: string }[] = [
  { setting: 'session.timeout.ms', min: 'min.session.timeout.ms', max: 'max.session.timeout.ms' },
  { setting: 'heartbeat.interval.ms', min: 'min.heartbeat.interval.ms', max: 'max.heartbeat.interval.ms' },
  { setting: 'assignment.interval.ms', min: 'min.assignment.interval.ms', max: 'max.assignment.interval.ms' },
  { setting: 'task.offset.interval.ms', min: 'min.task.offset.interval.ms' },
  { setting: 'num.standby.replicas', max: 'max.standby.replicas' },
  { setting: 'num.warmup.replicas', max: 'max.warmup.replicas' },
]

function warnAboutBounds(values: ServerValues, warn: ReportProblem): void {
  const valueOf = (setting: string): number => values.number(`group.streams.${setting}`)
  const boundText = (bound: string): string => `group.streams.${bound} (${valueOf(bound)}), which limits only a group's own setting`
  for (const { setting, min, max } of boundedDefaults) {
    const name = `group.streams.${setting}`
    if (min !== undefined && valueOf(setting) < valueOf(min)) warn(name, `is less than ${boundText(min)}; change one of the two`)
    if (max !== undefined && valueOf(setting) > valueOf(max)) warn(name, `is greater than ${boundText(max)}; change one of the two`)
  }
}

/** Kafka refuses to start with these values. Here they only warn, because releases without streams groups accepted them. */
export function warnAboutStreamsGroups(values: ServerValues, warn: ReportProblem): void {
  if (values.number('group.streams.heartbeat.interval.ms') >= values.number('group.streams.session.timeout.ms')) {
    warn('group.streams.heartbeat.interval.ms', "is not less than group.streams.session.timeout.ms, so every member's session expires")
  }
  warnAboutBounds(values, warn)
  const sticky = ['sticky', 'org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor']
  const unknown = values.list('group.streams.assignors').filter((it) => !sticky.includes(it))
  if (unknown.length > 0) {
    warn(
      'group.streams.assignors',
      `lists ${unknown.join(', ')}, but custom assignor classes are not supported; streams groups use sticky`,
      'java-plugin',
    )
  }
}
