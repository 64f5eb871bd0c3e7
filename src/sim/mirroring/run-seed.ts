import { resultOf, type SeedResult } from '../scenario/seed-result.ts'
import { MirroringRun } from './mirroring-run.ts'
import { drawOptions, isPromotion, type MirroringOverrides } from './options.ts'

/** Runs one pair of clusters to completion. */
export function runSeed(seed: number, { overrides = {} }: { readonly overrides?: MirroringOverrides } = {}): Promise<SeedResult> {
  const options = drawOptions(seed, overrides)
  const switches = options.switches.map((it) =>
    isPromotion(it) ? `a promotion${it === 'redirect' ? ' with a redirect' : ''}` : `a failover from a ${it} source`,
  )
  const explained = `West mirrors east. The sites exchange roles by ${switches.join(', then ')}. A failback follows each switch.`
  return resultOf(new MirroringRun(options), { options: JSON.stringify(options), explained })
}
