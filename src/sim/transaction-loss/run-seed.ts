import { resultOf, type SeedResult } from '../scenario/seed-result.ts'
import { drawOptions, type TransactionLossOptions } from './options.ts'
import { TransactionLossRun } from './transaction-loss-run.ts'

/** Runs one cluster through its losses. */
export function runSeed(
  seed: number,
  { overrides = {} }: { readonly overrides?: Partial<TransactionLossOptions> } = {},
): Promise<SeedResult> {
  const options = drawOptions(seed, overrides)
  const explained =
    '__transaction_state loses its last records. Old producers must be fenced, new ones must write, and no transaction may stay open.'
  return resultOf(new TransactionLossRun(options), { options: JSON.stringify(options), explained })
}
