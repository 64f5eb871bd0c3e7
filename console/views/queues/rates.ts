import { useEffect, useState } from 'preact/hooks'
import type { QueueDetails } from '../../../src/admin/http/api/queues.ts'

type Totals = NonNullable<QueueDetails['totals']>

const windowMs = 30_000
/** The first two responses can arrive together. */
const spanMsMin = 1_000

/** The growth of each counter per second, over the recent responses. Null until there are enough. */
export function useRates(totals: Totals | null): Omit<Totals, 'excluded'> | null {
  const [samples, setSamples] = useState<readonly (Totals & { readonly at: number })[]>([])
  useEffect(() => {
    const at = performance.now()
    if (totals === null) setSamples([])
    // A new leader lowers `excluded`, and the other counters jump.
    else setSamples((old) => [...old.filter((it) => at - it.at <= windowMs && it.excluded <= totals.excluded), { ...totals, at }])
  }, [totals])
  const [first, last] = [samples[0], samples.at(-1)]
  if (first === undefined || last === undefined || last.at - first.at < spanMsMin) return null
  // A reset of the group lowers a counter.
  const rate = (key: keyof Totals) => (Math.max(0, last[key] - first[key]) * 1000) / (last.at - first.at)
  return { added: rate('added'), finished: rate('finished') }
}
