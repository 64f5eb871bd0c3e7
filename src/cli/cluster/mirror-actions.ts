import { abbreviated } from '../../admin/abbreviated.ts'
import { redirectText } from '../../admin/health/mirror-findings.ts'
import { truncationLoss, unkeptLoss } from '../../admin/loss/other-losses.ts'
import { exceeds, type RecordLoss } from '../../admin/loss/record-loss.ts'
import { describeMirrors, type MirrorsDescription, selectLink } from '../../admin/mirrors/describe-mirrors.ts'
import * as truncation from '../../admin/mirrors/failback.ts'
import { changeLink, createLink, type LinkChanges, type SavedLink, unfenceTopics, updateLink } from '../../admin/mirrors/links.ts'
import { checkPromotion, type PromotionChoices, refusalOf } from '../../admin/mirrors/promotion-check.ts'
import { endRedirect } from '../../admin/mirrors/redirects.ts'
import * as switchOver from '../../admin/mirrors/switch-over.ts'
import type { Millis } from '../../base/units.ts'
import { checkNamed, checkSubjects, confirmAdded, confirmLoss, noteFinalLoss } from './confirm-loss.ts'
import { type Context, usageError } from './context.ts'
import {
  divergenceLines,
  failoverLines,
  findingLines,
  linkLines,
  linkTable,
  partitionTable,
  seconds,
  setAsideLines,
  topicTable,
} from './mirror-output.ts'
import { counted } from './output.ts'

export interface MirrorFlags {
  readonly from?: readonly string[]
  readonly topics?: readonly string[]
  readonly excludeTopics?: readonly string[]
  readonly groups?: readonly string[]
  readonly acls?: boolean
  readonly keepDeletedRecords?: boolean
  readonly throttle?: number
  readonly credentials?: string
  readonly topic?: readonly string[]
  readonly partitions?: boolean
  readonly sourceStopped?: boolean
  readonly redirect?: boolean
  readonly allowLoss?: readonly string[] | undefined
  readonly maxPause?: Millis
  readonly fenceSource?: boolean
  readonly truncate?: boolean
  readonly discard?: boolean
  readonly dryRun?: boolean
  readonly wait?: Millis
}

/** A source that responded this recently is probably running. */
const recentContactMs: Millis = 10_000
const pauseLimitMs = { min: 1_000, max: 3_600_000 }

export async function create(context: Context, name: string, flags: MirrorFlags): Promise<void> {
  printSaved(context, 'Created', await createLink(context.client, name, changesOf(flags)))
}

export async function update(context: Context, name: string, flags: MirrorFlags): Promise<void> {
  const changes = changesOf(flags)
  if (Object.values(changes).every((it) => it === undefined)) throw usageError('Pass a setting to change, such as --topics or --throttle.')
  const loss = flags.keepDeletedRecords === false ? await confirmUnkept(context, name) : undefined
  printSaved(context, 'Updated', { ...(await updateLink(context.client, name, changes)), ...(loss && { loss }) })
}

async function confirmUnkept(context: Context, name: string): Promise<RecordLoss> {
  const count = async (): Promise<RecordLoss> => {
    const { link, topics } = selectLink(await read(context), name)
    return unkeptLoss(link.keepsDeletedRecords ? topics : [])
  }
  const question = `Delete the records of link ${name} that its source no longer has?`
  return confirmLoss(context, count, { question, dryRun: false, onlyForLoss: true })
}

export async function list(context: Context): Promise<void> {
  const { links, topics } = await read(context)
  const fenced = topics.filter((it) => it.state === 'fenced').map((it) => it.name)
  if (fenced.length > 0) context.note(`Fenced topics, which refuse writes until a failback or "mirror unfence": ${abbreviated(fenced)}.`)
  context.print(links, () => linkTable(links, topics))
}

export async function describe(context: Context, name: string, flags: MirrorFlags): Promise<void> {
  const mirrors = await read(context)
  const { link, topics } = selectLink(mirrors, name, flags.topic)
  context.print({ link, topics, redirect: mirrors.redirect }, () => [
    ...linkLines(link, topics),
    ...(flags.partitions === true ? ['', ...partitionTable(topics)] : []),
  ])
}

export function pause(context: Context, name: string, flags: MirrorFlags): Promise<void> {
  return change(context, 'pause', name, flags)
}

export async function resume(context: Context, name: string, flags: MirrorFlags): Promise<void> {
  if (flags.truncate === true) {
    const plan = await truncation.planTruncation(context.client, name, flags.topic, waitOptions(context, flags))
    return applyPlan(context, plan, flags, truncation.truncateFailed)
  }
  if (flags.discard === true || flags.dryRun === true) throw usageError('--discard and --dry-run require --truncate.')
  return change(context, 'resume', name, flags)
}

export async function promote(context: Context, name: string, flags: MirrorFlags): Promise<void> {
  const { sourceStopped: isSourceStopped, redirect: redirects, allowLoss, maxPause: pauseMsMax } = flags
  if (pauseMsMax !== undefined && (pauseMsMax < pauseLimitMs.min || pauseMsMax > pauseLimitMs.max))
    throw usageError('--max-pause must be between 1s and 1h.')
  const choices = { topics: flags.topic, isSourceStopped, redirects, allowLoss, pauseMsMax }
  if (flags.dryRun === true) return previewPromotion(context, name, choices)
  const result = await switchOver.promote(context.client, name, {
    ...waitOptions(context, flags),
    ...choices,
    onFindings: (findings) => findingLines(findings).forEach((line) => context.note(line)),
    confirm: () => confirmPromotion(context, name, flags),
  })
  const next = redirects === true ? 'The source redirects its clients to this cluster.' : "Restart the clients with this cluster's address."
  const outlook = result.topics.length > 0 ? next : 'Its topics are fenced for a later switch away from this cluster.'
  context.print({ link: name, ...result }, () => [`Promoted ${counted(result.topics.length, 'topic')} of link ${name}. ${outlook}`])
}

async function previewPromotion(context: Context, name: string, choices: PromotionChoices): Promise<void> {
  const findings = await checkPromotion(context.client, name, choices)
  const refusal = refusalOf(findings, choices)
  const isReady = refusal === null && findings.every((it) => it.severity !== 'wait')
  const verdict = isReady ? `Link ${name} is ready for a promotion.` : `A promotion of link ${name} would wait before it starts.`
  context.print({ link: name, isReady, findings }, () => [...findingLines(findings), ...(refusal === null ? [verdict] : [])])
  if (refusal !== null) throw refusal
}

async function confirmPromotion(context: Context, name: string, flags: MirrorFlags): Promise<void> {
  const { topics } = selectLink(await read(context), name, flags.topic)
  const fenced = flags.redirect === true ? 'All clients of the source will move to this cluster.' : 'The source will refuse writes.'
  const effect = flags.sourceStopped === true ? 'Later writes to the source will not be copied.' : fenced
  await context.confirm(`${effect} Promote ${counted(topics.length, 'topic')} of link ${name}?`, { preview: topicTable(topics) })
  context.signal.addEventListener('abort', () =>
    context.note(`A started promotion continues. To cancel it: ${context.commandLine('mirror resume', name)}`),
  )
}

export async function failover(context: Context, name: string, flags: MirrorFlags): Promise<void> {
  const { link, topics } = selectLink(await read(context), name, flags.topic)
  const { fenceSource: fencesSource = true } = flags
  if (link.state !== 'stopped' && (link.contactAgeMs ?? Infinity) < recentContactMs)
    context.note(`The source responded ${seconds(link.contactAgeMs)} s ago. While it runs, "mirror promote" switches without a loss.`)
  const fenceEffect =
    fencesSource && flags.topic === undefined ? ", and the source's topics will become read-only unless it runs Kafka" : ''
  const checkLosses = async (): Promise<void> => {
    // A failover is urgent, and each read waits for the brokers that are down.
    if (flags.allowLoss !== undefined) checkSubjects(context, await switchOver.failoverLossSubjects(context.client, name, flags.topic))
  }
  await checkLosses()
  await context.confirm(
    `Records that are not mirrored yet will be missing${fenceEffect}. Fail over ${counted(topics.length, 'topic')} of link ${name}?`,
    { preview: topicTable(topics) },
  )
  if (context.asks) {
    await checkLosses()
    const latest = selectLink(await describeMirrors(context.client), name, flags.topic).topics
    await confirmAdded(
      context,
      topics.map((it) => it.name),
      latest.map((it) => it.name),
    )
  }
  const report = await switchOver.failover(context.client, name, { ...waitOptions(context, flags), topics: flags.topic, fencesSource })
  context.print({ link: name, ...report }, () => failoverLines(context, name, report))
}

export async function failback(context: Context, name: string, flags: MirrorFlags): Promise<void> {
  const plan = await truncation.planFailback(context.client, name, changesOf(flags), waitOptions(context, flags))
  if (flags.topics === undefined)
    context.note(`New topics follow only if they match ${abbreviated(plan.link.topics)}. Pass --topics to add a pattern.`)
  if (plan.topics.some(({ partitions }) => partitions.some((it) => it.lastStableOffset < it.endOffset)))
    context.note('The failback aborts the transactions that are open in these topics.')
  await applyPlan(context, plan, flags, truncation.failback)
}

export async function unfence(context: Context, names: readonly string[]): Promise<void> {
  const mirrors = await read(context)
  const endsRedirect = mirrors.redirect !== undefined && names.length === 0
  const fenced = mirrors.topics.filter((it) => it.state === 'fenced').map((it) => it.name)
  const topics = names.length > 0 ? names : fenced
  if (topics.length > 0)
    await context.confirm(`If the other site accepts writes too, the sites will diverge. Unfence ${abbreviated(topics)}?`)
  else if (endsRedirect) await context.confirm('New clients will stay on this cluster. End the redirect?')
  await unfenceTopics(context.client, topics)
  if (endsRedirect) await endRedirect(context.client)
  const unfenced = topics.filter((it) => fenced.includes(it))
  context.print({ topics: unfenced, ...(endsRedirect && { endedRedirect: true }) }, () => [
    `Unfenced ${counted(unfenced.length, 'topic')}.`,
    ...(endsRedirect ? ['Ended the redirect of clients.'] : []),
  ])
}

export async function remove(context: Context, name: string): Promise<void> {
  const exists = (await read(context)).links.some((it) => it.name === name)
  if (exists) {
    await context.confirm(`Delete link ${name}?`, { optional: true })
    await changeLink(context.client, 'delete', name)
  }
  context.print({ link: name, deleted: exists }, () => [
    exists ? `Deleted link ${name}. Its topics remain.` : `Link ${name} does not exist.`,
  ])
}

async function change(context: Context, operation: 'pause' | 'resume', name: string, flags: MirrorFlags): Promise<void> {
  await changeLink(context.client, operation, name, flags.topic)
  const { link, topics } = selectLink(await read(context), name, flags.topic)
  context.print({ link, topics }, () => [`Link ${name} is ${link.state}.`, '', ...topicTable(topics)])
}

async function applyPlan(
  context: Context,
  plan: truncation.TruncationPlan,
  flags: MirrorFlags,
  apply: typeof truncation.failback,
): Promise<void> {
  const { name, bootstrapServers } = plan.link
  const { dryRun = false } = flags
  if (plan.topics.length > 0 && !dryRun) for (const line of divergenceLines(context, plan.topics)) context.note(line)
  const effect = flags.discard === true ? 'deleted without a copy' : 'moved to other topics'
  const question = `Diverging records will be ${effect}. Make ${abbreviated(plan.topics.map((it) => it.name))} read-only, and mirror ${bootstrapServers.join()}?`
  let loss = await confirmLoss(context, truncationLoss(plan.topics, flags), { question, dryRun, onlyForLoss: plan.topics.length === 0 })
  if (dryRun) return context.print({ link: name, divergence: plan.topics, loss }, () => divergenceLines(context, plan.topics))
  // Clients can write until the topics are fenced. Nothing is deleted before this second count.
  const onCompared = async (diverged: truncation.TruncationPlan['topics']): Promise<void> => {
    const final = truncationLoss(diverged, flags)
    const declined = 'No records were deleted, and the topics stay read-only.'
    checkNamed(context, final, { dryRun, outcome: declined })
    const asksAgain = flags.discard === true && context.asks && exceeds(final, loss)
    loss = noteFinalLoss(context, loss, final)
    if (asksAgain) await context.confirm('Delete these records too?', { declined })
  }
  const topics = await apply(context.client, plan, {
    ...waitOptions(context, flags),
    discard: flags.discard,
    onCompared,
    onSetAside: (it) => context.note(`Copied ${counted(it.records, 'record')} of ${it.name} to ${it.savedTo}.`),
  })
  context.print({ link: name, topics, loss }, () => setAsideLines(name, topics))
}

async function read(context: Context): Promise<MirrorsDescription> {
  const mirrors = await describeMirrors(context.client, { includeEpochs: true })
  if (mirrors.unavailableBrokers.length > 0)
    context.note(`Unavailable brokers, whose lag is not included: ${mirrors.unavailableBrokers.join(', ')}.`)
  if (mirrors.redirect !== undefined) context.note(redirectText(mirrors.redirect))
  return mirrors
}

function printSaved(context: Context, verb: string, link: SavedLink & { readonly loss?: RecordLoss }): void {
  const { name, matchedTopics, conflictingTopics } = link
  if (matchedTopics.length === 0)
    context.note("No topic matches yet. --topics takes a regular expression for the whole name, such as 'orders.*'.")
  if (conflictingTopics.length > 0)
    context.note(`These topics exist on this cluster, and are not mirrored (topic-exists): ${abbreviated(conflictingTopics)}.`)
  context.print(link, () => [
    `${verb} link ${name}, which matches ${counted(matchedTopics.length, 'topic')} of cluster ${link.sourceClusterId}.`,
    `Show its lag with: ${context.commandLine('mirror describe', name)}`,
  ])
}

function changesOf(flags: MirrorFlags): LinkChanges {
  const patterns = (texts: readonly string[] | undefined) => texts?.filter((it) => it !== '')
  return {
    bootstrapServers: flags.from,
    credentials: flags.credentials,
    topics: patterns(flags.topics),
    excludedTopics: patterns(flags.excludeTopics),
    groups: patterns(flags.groups),
    syncsAcls: flags.acls,
    keepsDeletedRecords: flags.keepDeletedRecords,
    bytesPerSecond: flags.throttle,
  }
}

function waitOptions(context: Context, { wait }: MirrorFlags) {
  return { waitMs: wait, onProgress: (line: string) => context.progress(line) }
}
