// Applies the memory plan to the state that a whole process shares, and reports it.
import type { Log, Ports } from '../base/ports.ts'
import { inMebibytes } from '../config/memory-plan.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { limitFrameMemory } from '../protocol/frame-memory.ts'
import { containerMemory } from './system/container-memory.ts'
import { collectUnderPressure } from './system/pressure-gc.ts'

export function applyMemoryLimit({ clock, log }: Pick<Ports, 'clock' | 'log'>, config: ServerConfig): void {
  logMemoryBudgets(log, config)
  if (!config.memory.isLimited) return
  limitFrameMemory(config.memory.poolBytes)
  collectUnderPressure(clock, config.memory)
}

export function logMemoryBudgets(log: Log, config: ServerConfig): void {
  const { isLimited, limitBytesMin, ...planned } = config.memory
  const sizes = {
    ...planned,
    requestBytes: config.queuedMaxRequestBytes > 0 ? config.queuedMaxRequestBytes : Infinity,
    largestRequestBytes: config.socketRequestMaxBytes,
    replicaFetchBytes: config.replicaFetchResponseMaxBytes,
    cleanerBytes: config.logCleanerDedupeBufferSize,
    remoteCacheBytes: config.tieredStorage.cacheBytes,
  }
  const { count } = config.serverBrokers
  const limit = `The memory limit is ${inMebibytes(sizes.limitBytes)}${count > 1 ? ` for ${count} brokers` : ''}`
  // Other programs can share the limit of a parent cgroup, which only the file's path shows.
  const container = containerMemory()
  const source = container?.bytes === sizes.limitBytes ? `, from ${container.source}` : ''
  const list = Object.entries({
    requests: sizes.requestBytes,
    'largest request': sizes.largestRequestBytes,
    responses: sizes.responseBytes,
    'replica fetch': sizes.replicaFetchBytes,
    'buffer pools': 2 * sizes.poolBytes,
    'log tails': sizes.tailBytes,
    'decompressed batch': sizes.decompressedBatchBytes,
    cleaner: sizes.cleanerBytes,
    'remote cache': 1.5 * sizes.remoteCacheBytes,
    'mirror link': sizes.mirrorLinkBytes,
    'controller heap': sizes.controllerHeapBytes,
  }).map(([name, bytes]) => `${name} ${bytes < Infinity ? inMebibytes(bytes) : 'unlimited'}`)
  const fields = Object.fromEntries(Object.entries(sizes).filter(([, bytes]) => bytes < Infinity))
  log.write(
    'info',
    'memory-budget',
    `${isLimited ? limit + source : 'There is no memory limit'}. Budgets of this process: ${list.join(', ')}.`,
    fields,
  )
  if (sizes.limitBytes >= limitBytesMin) return
  log.write(
    'warn',
    'memory-limit-too-low',
    `${limit}, below the minimum of ${inMebibytes(limitBytesMin)}. The node uses its smallest budgets, but load can get it killed. ` +
      `Raise the limit${count > 1 ? ', or run fewer brokers' : ''}.`,
    { limitBytes: sizes.limitBytes, limitBytesMin },
  )
}
