import type { ConfigResource, ResourceType } from '../../../metadata/configs-image.ts'

/** One topic config in a CreateTopics response. */
export interface TopicConfigEntry {
  readonly name: string
  readonly value: string | null
  readonly readOnly: boolean
  /** The ConfigSource of DescribeConfigs: 1 topic, 2 dynamic broker, 3 dynamic default broker, 4 static, 5 default. */
  readonly configSource: number
  readonly isSensitive: boolean
}

export interface ConfigProblem {
  /** INVALID_CONFIG for a bad value; INVALID_REQUEST if no value would be valid. */
  readonly error: 'INVALID_CONFIG' | 'INVALID_REQUEST'
  /** The error message for the client. */
  readonly message: string
}

export type AlteredValue = { readonly value: string | null } | { readonly problem: string }

/** Config validation and lookup. It is injected so that the controller does not depend on the config tables. */
export interface ConfigRules {
  /**
   * Applies one operation (0 SET, 1 DELETE, 2 APPEND, 3 SUBTRACT) to `current`, the resource's override. A null result removes the
   * override. A problem maps to INVALID_CONFIG.
   */
  applyAlterOp(type: ResourceType, name: string, current: string | undefined, operation: number, operand: string | null): AlteredValue
  /** Validates the full set of a resource's overrides, which replace `stored`. Returns null if they are valid. */
  problem(resource: ConfigResource, values: ReadonlyMap<string, string>, stored?: ReadonlyMap<string, string>): ConfigProblem | null
  /**
   * The effective value of a topic config. Precedence: topic override, cluster-wide default (under the broker synonym), the controller's
   * static config, default.
   */
  topicValue(name: string, topicOverrides: ReadonlyMap<string, string>, clusterDefaults: ReadonlyMap<string, string>): string
  /** The topic's `min.insync.replicas`, or null if it is not set. */
  minIsr(topicOverrides: ReadonlyMap<string, string>, clusterDefaults: ReadonlyMap<string, string>): number | null
  /** All effective configs of a topic. */
  topicConfigs(
    topicOverrides: ReadonlyMap<string, string>,
    clusterDefaults: ReadonlyMap<string, string>,
    replicationFactor: number,
  ): readonly TopicConfigEntry[]
}
