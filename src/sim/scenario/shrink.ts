import type { SeedFailure, SeedResult } from './seed-result.ts'

export interface Shrunk<T> {
  readonly kept: readonly T[]
  /** The failure that the kept items produce. */
  readonly failure: SeedFailure
  /** The number of runs that shrinking took, including the original one. */
  readonly runs: number
}

type Outcome = Pick<SeedResult, 'failure'>

const runsMax = 60

/**
 * Searches for fewer items that violate the same rule as all of them did. Removes halves of the list, then smaller parts (Zeller's ddmin),
 * and tests each candidate with a full run.
 */
export async function shrink<T>(
  all: readonly T[],
  original: SeedFailure,
  run: (kept: readonly T[]) => Promise<Outcome>,
  keptMin = 0,
): Promise<Shrunk<T>> {
  let smallest = { kept: all, failure: original }
  let runs = 1
  for (let size = Math.ceil(all.length / 2); size >= 1; size = Math.floor(size / 2)) {
    for (let from = 0; from < smallest.kept.length && runs < runsMax;) {
      const kept = smallest.kept.toSpliced(from, size)
      if (kept.length < keptMin) break
      runs += 1
      const { failure } = await run(kept)
      if (failure?.rule === original.rule) smallest = { kept, failure }
      else from += size
    }
  }
  return { ...smallest, runs }
}

/** Shrinks a scenario that reports its options as JSON, with a list `steps`. Returns null if the seed does not fail. */
export async function shrinkSteps(
  seed: number,
  overrides: object,
  runSeed: (seed: number, options: { readonly overrides: object }) => Promise<Outcome>,
): Promise<Shrunk<string> | null> {
  const { failure } = await runSeed(seed, { overrides })
  if (failure === null) return null
  // All options are fixed, because a scenario may draw the others depending on its steps.
  const options = JSON.parse(failure.options) as { readonly steps: readonly string[] }
  // One step stays, because a scenario's final checks may expect that some work was done.
  return shrink(options.steps, failure, (steps) => runSeed(seed, { overrides: { ...options, steps } }), 1)
}
