// The one way in which a command reports the records that it destroys, and asks (decision 0162).
import { abbreviated } from '../../admin/abbreviated.ts'
import { allowLossFlag, consentOf, decideConsent, type NamedLoss, unknownSubject, type Verdict } from '../../admin/loss/consent.ts'
import { exceeds, isHarmless, type RecordLoss } from '../../admin/loss/record-loss.ts'
import { CommandError, type Context } from './context.ts'

interface LossQuestion {
  /** The changed resource. By default, each affected topic is a subject. */
  readonly subject?: string | undefined
  readonly question: string
  readonly dryRun: boolean
  /** Without a terminal, the command needs no flag if it destroys no records. */
  readonly optionalIfHarmless?: boolean
  /** The change is routine unless it destroys records. */
  readonly onlyForLoss?: boolean
  readonly preview?: readonly string[]
}

/**
 * Prints the count to stderr, also with `--yes` and without a terminal, and asks. Returns the latest count, or throws if the user declines.
 * Without a terminal, a loss needs `--yes`, or its name in `--allow-loss`.
 * Pass a function if the change cannot spare the records that arrive while the question is open.
 * A higher count is then confirmed once more, but only once,
 * because a running producer raises it each time.
 */
export async function confirmLoss(
  context: Context,
  count: RecordLoss | (() => Promise<RecordLoss>),
  { subject, question, dryRun, optionalIfHarmless = false, onlyForLoss = false, preview = [] }: LossQuestion,
): Promise<RecordLoss> {
  const recount = async (): Promise<RecordLoss> => {
    const loss = typeof count === 'function' ? await count() : count
    checkNamed(context, loss, { subject, dryRun })
    return loss
  }
  const first = await recount()
  if (isHarmless(first) && onlyForLoss) return first
  const asks = !dryRun && context.asks
  if (asks) for (const line of preview) context.note(line)
  if (asks || dryRun || !isHarmless(first)) context.note(first.message)
  // The count has already refused a loss that the given names do not cover.
  const isNamed = (context.flags.allowLoss ?? []).length > 0
  if (!dryRun) await context.confirm(question, { optional: isNamed || (optionalIfHarmless && isHarmless(first)) })
  if (!asks) return first
  const second = await recount()
  if (!exceeds(second, first)) return second
  context.note(`The count has changed meanwhile. ${second.message}`)
  await context.confirm('Continue, including any records that are still being written?')
  return noteFinalLoss(context, second, await recount())
}

/** The command's arguments ask for the loss, so it needs a name only if --allow-loss limits the consent. */
export function checkNamed(
  context: Context,
  loss: RecordLoss,
  { subject, dryRun, outcome }: Pick<LossQuestion, 'subject' | 'dryRun'> & Pick<ConsentOptions, 'outcome'>,
): void {
  const losses = subject === undefined ? byTopic(loss) : [{ subject, loss }]
  const asked = losses.map((it) => ({ ...it, isAsked: true }))
  refuseUnnamed(context, decideConsent(consentOf(context.flags.allowLoss), asked), { dryRun, outcome })
}

/** Like `checkNamed`, for a command that prints its own plan, and can name its losses but not count them. */
export function checkSubjects(context: Context, subjects: readonly string[], options: Omit<ConsentOptions, 'allowLoss'> = {}): void {
  const asked = [...new Set(subjects)].map((subject) => ({ subject, isAsked: true }))
  refuseUnnamed(context, decideConsent(consentOf(context.flags.allowLoss), asked), options)
}

/**
 * Follows the question of a command that lists its subjects instead of counting records. If the list has grown while the question was
 * open, it asks once more, like `confirmLoss`.
 */
export async function confirmAdded(context: Context, shown: readonly string[], latest: readonly string[]): Promise<void> {
  const added = [...new Set(latest).difference(new Set(shown))]
  if (added.length > 0) await context.confirm(`The change now also affects ${abbreviated(added)}. Continue?`)
}

function byTopic(loss: RecordLoss): NamedLoss[] {
  return (loss.affectedTopics ?? [unknownSubject]).map((subject) => ({ subject, loss: { ...loss, affectedTopics: [subject] } }))
}

interface ConsentOptions {
  readonly allowLoss?: readonly string[] | undefined
  /** A dry run only prints the refusal. */
  readonly dryRun?: boolean | undefined
  /** The last sentence of a refusal. */
  readonly outcome?: string | undefined
}

/** For the plan of a job, whose flags tend to stay. Throws unless the consent covers all losses, and warns of a consent that is too wide. */
export function checkConsent(context: Context, losses: readonly NamedLoss[], options: ConsentOptions): void {
  const verdict = decideConsent(consentOf(options.allowLoss), losses)
  const { unused } = verdict
  if (unused.length > 0) context.note(`Warning: this run does not need ${allowLossFlag(unused)}. Remove that, or it accepts a later loss.`)
  refuseUnnamed(context, verdict, options)
}

function refuseUnnamed(context: Context, { refused, needed }: Verdict<NamedLoss>, options: ConsentOptions): void {
  if (refused.length === 0) return
  const { dryRun = false, outcome = 'Nothing was changed.' } = options
  const flag = allowLossFlag(needed)
  const retry = refused.some((it) => it.loss?.uncounted.length) ? 'For an exact count, first fix the causes above. ' : ''
  if (dryRun) return context.note(`${retry}This change can delete records. To accept the loss, pass ${flag} to the real run.`)
  const messages = new Set(refused.flatMap((it) => it.loss?.message ?? []))
  const uncounted = refused.filter((it) => it.loss === undefined).map((it) => it.subject)
  if (uncounted.length > 0) messages.add(`This command can lose records that --allow-loss does not name: ${abbreviated(uncounted)}.`)
  throw new CommandError(`${[...messages].join(' ')} ${retry}To accept the loss, pass ${flag} and run the command again. ${outcome}`)
}

/** Prints a count that turned out higher than the confirmed one, and returns it. */
export function noteFinalLoss(context: Context, confirmed: RecordLoss, final: RecordLoss): RecordLoss {
  if (exceeds(final, confirmed)) context.note(`More records were written meanwhile. ${final.message}`)
  return final
}
