import { assert } from '../assert.ts'

/**
 * Runs `work` on up to `concurrency` items at a time, and starts no call after a failure. Rejects with the first failure once no call is
 * running, so that the caller can close the files that they use. A long call can poll `hasFailed` to end early.
 */
export async function forEachConcurrently<T>(
  items: readonly T[],
  concurrency: number,
  work: (item: T, hasFailed: () => boolean) => Promise<void>,
): Promise<void> {
  assert(concurrency >= 1 || items.length === 0, 'a pool without workers would skip its items')
  const remaining = items.values()
  const failures: unknown[] = []
  const hasFailed = (): boolean => failures.length > 0
  const worker = async (): Promise<void> => {
    try {
      for (const item of remaining) {
        if (hasFailed()) return
        await work(item, hasFailed)
      }
    } catch (error) {
      failures.push(error)
    }
  }
  await Promise.all(Array.from({ length: concurrency }, worker))
  if (hasFailed()) throw failures[0]
}
