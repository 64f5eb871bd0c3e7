/**
 * Returns a function that starts `work`, or joins a run that has not started yet. Runs never overlap, and each caller's run starts after
 * its call, so one fsync can serve all who ask for it meanwhile.
 */
export function sharedRuns(work: () => Promise<void>): () => Promise<void> {
  let last: Promise<unknown> = Promise.resolve()
  let next: Promise<void> | null = null
  return () => {
    if (next !== null) return next
    next = last.then(() => {
      next = null
      return work()
    })
    last = next.catch(() => undefined)
    return next
  }
}
