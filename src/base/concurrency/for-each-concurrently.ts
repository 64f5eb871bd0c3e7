/**
 * Runs `work` on up to `concurrency` items at a time, and starts no call after a failure. Rejects with the first failure once no call is
 * running, so that the caller can close the files that they use.
 */
export async function forEachConcurrently<T>(items: readonly T[], concurrency: number, work: (item: T) => Promise<void>): Promise<void> {
  const remaining = items.values()
  const failures: unknown[] = []
  const worker = async (): Promise<void> => {
    try {
      for (const item of remaining) {
        if (failures.length > 0) return
        await work(item)
      }
    } catch (error) {
      failures.push(error)
    }
  }
  await Promise.all(Array.from({ length: concurrency }, worker))
  if (failures.length > 0) throw failures[0]
}
