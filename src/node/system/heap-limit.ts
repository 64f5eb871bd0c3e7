import { getHeapStatistics } from 'node:v8'

/**
 * The heap that long-lived objects can use. V8's figure includes the young generation, up to 192 MiB, which would dominate a small
 * `--max-old-space-size`. The last such flag wins, as in Node, and replaces `plannedBytes`.
 */
export function heapLimitBytes(flags = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' '), plannedBytes = Infinity): number {
  const mebibytes = Number([...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1] ?? 0)
  return Math.min(getHeapStatistics().heap_size_limit, mebibytes > 0 ? mebibytes * 2 ** 20 : plannedBytes)
}
