import { type Environment, imageRootOf } from '../environment.ts'
import { isForBitnami } from './bitnami.ts'

export interface GivenClusterId {
  readonly id: string
  /** The variable or option that sets it. */
  readonly setting: string
  /** False if the id is only for a node without a formatted directory. */
  readonly isBinding: boolean
}

/** Bitnami's image prefers the id on a volume to its variables, so the two may differ in a working container. */
export function clusterIdOfEnvironment(environment: Environment): GivenClusterId | null {
  const followsBitnami = imageRootOf(environment) !== null && isForBitnami(environment)
  for (const setting of ['CLUSTER_ID', 'KAFKA_KRAFT_CLUSTER_ID', ...(followsBitnami ? ['KAFKA_CLUSTER_ID'] : [])]) {
    const id = environment[setting]?.trim()
    if (id) return { id, setting, isBinding: setting === 'CLUSTER_ID' || !followsBitnami }
  }
  return null
}
