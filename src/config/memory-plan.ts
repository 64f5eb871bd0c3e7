// Divides a memory limit into the budgets of one process (decision 0123).
import { poolBytesMax } from '../base/buffer-pool.ts'
import type { ConfigLayer, ReportProblem } from './primitives.ts'
import { brokerCountOf } from './server-brokers.ts'
import type { ServerValues } from './server-values.ts'

export const memoryLimitKey = 'odradek.memory.limit.bytes'

const KiB = 1024
const MiB = 1024 * KiB
/** A process with less memory gets the budgets of this size. */
const processBytesMin = 256 * MiB
/** Node.js, the code and the threads of an idle node. */
const runtimeBytes = 96 * MiB
/** The parent process of several brokers. */
const supervisorBytes = 32 * MiB

/** Each budget is the process's memory beyond `runtimeBytes` divided by `divisor`, and at most `max`, its size without a limit. */
const budgets = {
  requestBytes: { divisor: 10, max: 256 * MiB },
  /** One request at a time may exceed `requestBytes`. */
  largestRequestBytes: { divisor: 4, max: 100 * MiB },
  /** A response can occupy twice its size, because pooled blocks are powers of two. */
  responseBytes: { divisor: 12, max: 256 * MiB },
  /** For each leader that the broker follows. */
  replicaFetchBytes: { divisor: 110, max: 10 * MiB },
  /** The free blocks of each of two pools, for receiving and for sending. */
  poolBytes: { divisor: 32, max: poolBytesMax },
  tailBytes: { divisor: 40, max: 32 * MiB },
  /** The records of one batch. Batches above 8 MiB are decompressed one at a time. */
  decompressedBatchBytes: { divisor: 8, max: 256 * MiB },
  /** The smaller batches that are decompressed concurrently. */
  decompressionBytes: { divisor: 12, max: Infinity },
  cleanerBytes: { divisor: 16, max: 128 * MiB },
  /** Records from the remote store. Their indexes get half as much again. */
  remoteCacheBytes: { divisor: 24, max: 128 * MiB },
  mirrorLinkBytes: { divisor: 64, max: 16_000_000 },
  /** The content of the built-in schema registry. */
  schemasBytes: { divisor: 16, max: 128 * MiB },
  /** One read from a socket, or one TLS write. Every connection can hold a few of these outside the other budgets. */
  socketBytes: { divisor: 16 * KiB, max: 256 * KiB },
  /** The growth after which garbage is collected, once memory is short. */
  garbageBytes: { divisor: 16, max: Infinity },
  // The heaps are ceilings, not reservations: a thread that reaches its own fails.
  /** The limits on client state follow from it. */
  brokerHeapBytes: { divisor: 1.6, max: Infinity },
  controllerHeapBytes: { divisor: 1.25, max: 512 * MiB },
  plannerHeapBytes: { divisor: 3, max: 1024 * MiB },
  codecHeapBytes: { divisor: 4, max: 256 * MiB },
  /** Half of V8's young generation, for processes that share the limit. V8 would size it for the whole container. */
  semiSpaceBytes: { divisor: 100, max: 16 * MiB },
} as const

type Budget = keyof typeof budgets

export interface MemoryPlan extends Readonly<Record<Budget, number>> {
  readonly isLimited: boolean
  /** For all brokers of the node. Infinity without a limit. */
  readonly limitBytes: number
  readonly processBytes: number
  /** The lowest limit under which the budgets hold. */
  readonly limitBytesMin: number
}

export function planMemory(limitBytes: number, brokers = 1): MemoryPlan {
  const sharedBytes = brokers > 1 ? supervisorBytes : 0
  const processBytes = Math.max(processBytesMin, Math.floor((limitBytes - sharedBytes) / brokers))
  const sizes = Object.entries(budgets).map(([name, { divisor, max }]) => [
    name,
    Math.min(max, Math.floor((processBytes - runtimeBytes) / divisor)),
  ])
  return {
    isLimited: limitBytes < Infinity,
    limitBytes,
    processBytes,
    limitBytesMin: sharedBytes + brokers * processBytesMin,
    ...(Object.fromEntries(sizes) as Record<Budget, number>),
    // A node has one controller, however many brokers it runs.
    ...(brokers > 1 && { controllerHeapBytes: planMemory(limitBytes).controllerHeapBytes }),
  }
}

export const unlimitedMemory = planMemory(Infinity)

export function memoryPlanOf(values: ServerValues): MemoryPlan {
  return planMemory(values.number(memoryLimitKey) || Infinity, brokerCountOf(values.layer))
}

/** The budgets that have a key. */
const budgetOfKey: Readonly<Record<string, Budget>> = {
  'queued.max.request.bytes': 'requestBytes',
  'socket.request.max.bytes': 'largestRequestBytes',
  'replica.fetch.response.max.bytes': 'replicaFetchBytes',
  'log.cleaner.dedupe.buffer.size': 'cleanerBytes',
  'odradek.remote.cache.bytes': 'remoteCacheBytes',
}

/** Returns the layer with lower values for the keys that the operator has not set in `given`, and warns of set ones that do not fit. */
export function withMemoryDefaults(values: ServerValues, given: ConfigLayer, warn: ReportProblem): ConfigLayer {
  const { layer } = values
  const plan = memoryPlanOf(values)
  if (!plan.isLimited) return layer
  const fitting = (budget: Budget): number => Math.floor((plan.processBytes - runtimeBytes) / budgets[budget].divisor)
  const warnIfAbove = (name: string, bytes: number): void => {
    if (values.number(name) > 0 && values.number(name) <= bytes) return
    const risk = `does not fit the memory limit of ${inMebibytes(plan.limitBytes)}, so heavy load can get the node killed`
    warn(name, `${risk}; remove it, set it to at most ${bytes}, or raise the limit`)
  }
  const adapted = new Map(layer)
  const messageBytes = values.number('message.max.bytes')
  for (const [name, budget] of Object.entries(budgetOfKey)) {
    // A request must hold the largest batch that the operator allows.
    const bytes = Math.max(fitting(budget), budget === 'largestRequestBytes' ? messageBytes + MiB : 0)
    if (given.has(name)) warnIfAbove(name, fitting(budget))
    else if (bytes < values.number(name)) adapted.set(name, String(bytes))
  }
  if (messageBytes > 0) warnIfAbove('message.max.bytes', fitting('responseBytes'))
  return adapted
}

export function inMebibytes(bytes: number): string {
  return `${Math.round(bytes / MiB)} MiB`
}
