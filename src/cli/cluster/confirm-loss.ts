// The one way in which a command reports the records that it destroys, and asks (decision 0162).
import { exceeds, isHarmless, type RecordLoss } from '../../admin/loss/record-loss.ts'
import type { Context } from './context.ts'

interface LossQuestion {
  readonly question: string
  readonly dryRun: boolean
  /** Without a terminal, the command continues without `--yes`. Released commands that did so must keep doing it. */
  readonly optional?: boolean
  /** The change is routine unless it destroys records. */
  readonly onlyForLoss?: boolean
  readonly preview?: readonly string[]
}

/**
 * Prints the count to stderr, also with `--yes` and without a terminal, and asks. Returns the latest count, or throws if the user declines.
 * Pass a function if producers can add records while the question is open. A higher count is then confirmed once more, but only once,
 * because a running producer raises it each time.
 */
export async function confirmLoss(
  context: Context,
  count: RecordLoss | (() => Promise<RecordLoss>),
  { question, dryRun, optional = false, onlyForLoss = false, preview = [] }: LossQuestion,
): Promise<RecordLoss> {
  const recount = typeof count === 'function' ? count : () => Promise.resolve(count)
  const first = await recount()
  if (isHarmless(first) && onlyForLoss) return first
  const asks = !dryRun && context.asks
  if (asks) for (const line of preview) context.note(line)
  if (asks || dryRun || !isHarmless(first)) context.note(first.message)
  if (!dryRun) await context.confirm(question, { optional })
  if (!asks) return first
  const second = await recount()
  if (!exceeds(second, first)) return second
  context.note(`The count has changed meanwhile. ${second.message}`)
  await context.confirm('Continue, including any records that are still being written?')
  return noteFinalLoss(context, second, await recount())
}

/** Prints a count that turned out higher than the confirmed one, and returns it. */
export function noteFinalLoss(context: Context, confirmed: RecordLoss, final: RecordLoss): RecordLoss {
  if (exceeds(final, confirmed)) context.note(`More records were written meanwhile. ${final.message}`)
  return final
}
