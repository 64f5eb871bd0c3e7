// Runs `odradek backup` commands as processes that can be killed, over a faulty store.
import { StoreError, type ObjectStore } from '../../../base/object-store.ts'
import type { Clock } from '../../../base/ports.ts'
import type { Prng } from '../../../base/prng.ts'
import { SimulatedProcess } from '../../../base/simulated-process.ts'
import type { Millis } from '../../../base/units.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import type { ClusterWorld } from '../../cluster-world.ts'
import type { MemoryBucket } from '../../tiered-storage/memory-bucket.ts'

export const commandPlace = 'backup host'
const requestTimeoutMs: Millis = 1_500
export const lateEffectMsMax: Millis = 1_000

export type Outcome<T> = { readonly value: T } | { readonly failure: string }

/** The process is killed when `kill` resolves. An error that the command line would not print as a plain message fails the seed. */
export async function runCommand<T>(
  world: ClusterWorld,
  bucket: MemoryBucket,
  command: (client: AdminClient, store: ObjectStore) => Promise<T>,
  kill: Promise<void> | null = null,
  clock: Clock = world.clock,
): Promise<Outcome<T>> {
  const ports = world.clientPorts(commandPlace)
  const process = new SimulatedProcess({ ...ports, clock })
  const client = new AdminClient(
    { ...ports, clock: process, network: process },
    { bootstrap: world.endpoints, timeoutMs: requestTimeoutMs },
  )
  const ended = command(client, bucket.open(process, null, 'file:///backups')).then(
    (value) => ({ value }),
    (error: unknown) => {
      if (error instanceof AdminError || error instanceof StoreError) return { failure: error.message }
      throw error
    },
  )
  const killed = kill === null ? [] : [kill.then(() => ({ failure: 'killed' }))]
  try {
    return await Promise.race([ended, ...killed])
  } finally {
    process.kill()
  }
}

/** Makes the store healthy, slow, unreliable or both, until the next call. A failed write may take effect later. */
export function drawStoreFaults(bucket: MemoryBucket, prng: Prng): string {
  const delayMsMax = prng.pick([4, 4, 4, 30, 120])
  const failureProbability = prng.pick([0, 0, 0, 0.02, 0.1])
  bucket.fault = ({ operation }) => {
    const delayMs = prng.between(1, delayMsMax)
    if (!prng.chance(failureProbability)) return { delayMs }
    if (operation === 'get' && prng.chance(0.3)) return { delayMs, wrongByteAt: prng.fraction() }
    const problem = prng.pick(['unavailable', 'throttled'] as const)
    return prng.chance(0.5) ? { delayMs, problem } : { delayMs, problem, effectAfterMs: prng.below(lateEffectMsMax) }
  }
  return `the store takes up to ${delayMsMax} ms and fails ${failureProbability * 100}% of the requests`
}

export function endStoreFaults(bucket: MemoryBucket): void {
  bucket.fault = () => null
}
