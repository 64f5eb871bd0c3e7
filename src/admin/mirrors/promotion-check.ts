// Has a link's coordinator check a promotion, before anything is fenced.
import type { Millis } from '../../base/units.ts'
import { type Finding, finding, findingText, noCoordinator, severities, withSeverity } from '../../metadata/promotions.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { abbreviated } from '../abbreviated.ts'
import { type AllowLoss, allowLossFlag, consentOf, decideConsent } from '../loss/consent.ts'
import { describeMirrors, selectLink } from './describe-mirrors.ts'
import { checkSameSource } from './links.ts'
import { checkInspection } from './requests.ts'
import { withWholeQueues } from './selected-topics.ts'

const checkTimeoutMs: Millis = 30_000

export interface PromotionChoices {
  /** Default: the link and all its topics. */
  readonly topics?: readonly string[] | undefined
  readonly isSourceStopped?: boolean | undefined
  readonly redirects?: boolean | undefined
  readonly allowLoss?: AllowLoss
  /** The cluster cancels a promotion that stops writes for longer. */
  readonly pauseMsMax?: Millis | undefined
}

/** The most severe findings come first. */
export async function checkPromotion(client: AdminClient, name: string, choices: PromotionChoices = {}): Promise<Finding[]> {
  const names = await withWholeQueues(client, name, choices.topics)
  const { isSourceStopped = false, redirects = false, pauseMsMax = 0 } = choices
  const { link, topics } = selectLink(await describeMirrors(client), name, names)
  if (topics.length === 0) throw new AdminError('INVALID_REQUEST', `Cannot promote: link ${name} has no mirror topics yet.`)
  const blockers = topics
    .filter((it) => ['paused', 'failed', 'truncating'].includes(it.state))
    .map((it) =>
      finding(
        'blocker',
        it.problem || it.state,
        it.name,
        `The topic is in the state ${it.state}. Resume it first, or select other topics.`,
      ),
    )
  if (blockers.length > 0) return blockers
  if (topics.every((it) => it.state === 'stopped' || it.state === 'fenced'))
    return redirects && !link.redirects ? [cannotRedirect('The link has already switched without a redirect.')] : []
  const { coordinator, bootstrapServers, credentials } = link
  if (coordinator === null) return [noCoordinator]
  const request = {
    bootstrapServers,
    credentials,
    compare: [],
    promotion: { link: name, topics: names, isSourceStopped, redirects, pauseMsMax },
  }
  const source = checkInspection(
    bootstrapServers,
    await client.toBroker(coordinator, apis.inspectMirrorSource, request, { timeoutMs: checkTimeoutMs }),
  )
  checkSameSource(link, source)
  if (!source.supportsMirroring && redirects)
    return [cannotRedirect('Apache Kafka cannot redirect its clients. Stop them, and promote with --source-stopped instead of --redirect.')]
  if (!source.supportsMirroring && !isSourceStopped)
    throw new AdminError('INVALID_ARGUMENT', 'This source cannot be made read-only. Stop its producers, and pass --source-stopped.')
  if (!source.isChecked) throw new AdminError('UNSUPPORTED_VERSION', `Broker ${coordinator} cannot check a promotion. Upgrade it.`)
  return severities.flatMap((it) => withSeverity(source.findings, it))
}

function cannotRedirect(detail: string): Finding {
  return finding('blocker', 'cannot-redirect', '', detail)
}

/** Null unless the findings forbid the promotion. */
export function refusalOf(findings: readonly Finding[], { allowLoss }: PromotionChoices): AdminError | null {
  const [blocker] = withSeverity(findings, 'blocker')
  if (blocker !== undefined) return new AdminError('INVALID_REQUEST', `Cannot promote: ${findingText(blocker)}`)
  const losses = withSeverity(findings, 'loss').map((it) => ({
    // A group's id can hold any character, so the groups share one name.
    subject: it.kind === 'group-skipped' ? 'skipped:groups' : `incomplete:${it.subject}`,
    text: `${it.subject} (${it.kind})`,
  }))
  const { refused, needed } = decideConsent(consentOf(allowLoss), losses)
  if (refused.length === 0) return null
  return new AdminError(
    'INVALID_REQUEST',
    `Cannot promote without a loss: ${abbreviated(refused.map((it) => it.text))}. ` +
      `Remove the cause, or pass ${allowLossFlag(needed)} to accept it. Nothing was changed.`,
  )
}
