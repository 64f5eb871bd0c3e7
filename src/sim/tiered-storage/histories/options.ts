import { Prng } from '../../../base/prng.ts'

const events = ['rollback', 'rollback', 'copy', 'copy', 'copy', 'copyDeletesFirst', 'lostDisks', 'olderMetadata'] as const
const deletions = ['retention', 'deleteRecords', 'deleteTopic', 'tieringOff'] as const
export type Deletion = (typeof deletions)[number]

export interface HistoriesOptions {
  readonly seed: number
  readonly quorum: 'kraft' | 'zookeeper'
  readonly nodes: number
  readonly event: (typeof events)[number]
  /** The snapshot shows running nodes. */
  readonly isHot: boolean
  /** The state of the original while a copy starts. */
  readonly original: 'writing' | 'idle' | 'stopped'
  /** The cluster that does not own the bucket takes it over, and may lose it again. */
  readonly takeOvers: 0 | 1 | 2
  /** The attempt to destroy the records that both histories share. */
  readonly deletion: Deletion
  /** The share of requests that fail, although half of them take effect. */
  readonly storeFailureRate: number
  readonly pageObjectsMax: number
}

export function drawHistoriesOptions(seed: number, overrides: Partial<HistoriesOptions> = {}): HistoriesOptions {
  const prng = new Prng(seed + 37_000_003)
  return {
    seed,
    quorum: 'kraft',
    nodes: prng.pick([1, 1, 3]),
    event: prng.pick(events),
    isHot: prng.chance(0.5),
    original: prng.pick(['writing', 'idle', 'stopped']),
    takeOvers: prng.pick([0, 1, 1, 2]),
    deletion: prng.pick(deletions),
    storeFailureRate: prng.pick([0, 0.05]),
    pageObjectsMax: prng.pick([7, 1_000, 1_000]),
    ...overrides,
  }
}
