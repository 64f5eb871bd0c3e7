// The transitions of this cluster's redirect, which metadata/redirect.ts lists.
import { ResourceType } from '../../../metadata/configs-image.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { linkOf, type MirrorLink, mirrorOf } from '../../../metadata/mirrors.ts'
import { addressesOf, isSameLink, redirectKey, redirectOf, redirectPhases, sharesAddress } from '../../../metadata/redirect.ts'
import type { Redirect } from '../../../protocol/messages/redirects.ts'
import type { ControllerRequest } from '../commands.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { unsupportedNodeRefusal } from './node-support.ts'

/** Within one config value. */
const redirectBytesMax = 32_000

/** Starts the redirect, moves it to a later phase, or updates its addresses. */
export function advanceRedirect({ image, settings }: ControllerState, next: Redirect | null, out: RecordBatch): Outcome {
  if (next === null || rankOf(next) < 0 || addressesOf(next).length === 0)
    return refused('INVALID_REQUEST', "A redirect needs a phase and the destination's brokers.")
  if (next.clusterId === settings.clusterId) return refused('INVALID_REQUEST', 'A cluster cannot redirect its clients to itself.')
  if (Buffer.byteLength(JSON.stringify(next)) > redirectBytesMax)
    return refused('INVALID_REQUEST', `The destination's addresses exceed ${redirectBytesMax} bytes.`)
  const current = redirectOf(image)
  const isOwn = current !== null && isSameLink(current, next)
  // The destination keeps asking for this phase, and must not undo the end of its redirect.
  if (!isOwn && next.phase === 'steering') return refused('RESOURCE_NOT_FOUND', 'The redirect has ended.')
  if (current === null) return unsupportedNodeRefusal(image) ?? writeRedirect(image, next, out)
  if (!isOwn || (current.phase === 'steering' && next.phase !== 'steering'))
    return refused('INVALID_REQUEST', `The clients are already redirected by link ${current.link} of cluster ${current.clusterId}.`)
  if (!sharesAddress(current, next))
    return refused(
      'INVALID_REQUEST',
      `The clients are redirected to other brokers with this cluster id, such as ${addressesOf(current)[0]}.`,
    )
  const isLate = (next.attempt - current.attempt || rankOf(next) - rankOf(current)) < 0
  return isLate ? done : writeRedirect(image, next, out)
}

/** Ends the request's redirect, or any if it names none. A hold stays while a late fence would fail the writes of the released clients. */
export function endRedirect(
  image: ClusterImage,
  { redirect, topics, fencedBy }: ControllerRequest<'alterMirror'>,
  out: RecordBatch,
): Outcome {
  const isFenced = topics.some(({ name }) => mirrorOf(image, name)?.fencedBy.startsWith(fencedBy))
  return redirect === null || (isCurrentRedirect(image, redirect) && !isFenced) ? writeRedirect(image, null, out) : done
}

export function isCurrentRedirect(image: ClusterImage, expected: Redirect): boolean {
  const current = redirectOf(image)
  return current?.attempt === expected.attempt && current.phase === expected.phase && isSameLink(current, expected)
}

/** A promotion acts through its mirror topics. Without one, it could neither lift that topic's fence nor release the source's clients. */
export function mirrorDeletionRefusal(image: ClusterImage, topic: string): Outcome | null {
  const mirror = mirrorOf(image, topic)
  if (mirror?.state !== 'promoting' || linkOf(image, mirror.link)?.redirects !== true) return null
  return refused('POLICY_VIOLATION', `The topic is being promoted with a redirect. Wait, or resume link '${mirror.link}' first.`)
}

/** The batch that switches the clients' topics back ends the redirect, so two sites never send clients to each other (M-19). */
export function maybeEndRedirect(image: ClusterImage, link: MirrorLink, out: RecordBatch): void {
  const isSwitch = link.state === 'stopped' && linkOf(image, link.name)?.state !== 'stopped'
  if (isSwitch && (link.redirects || link.sourceClusterId === redirectOf(image)?.clusterId)) writeRedirect(image, null, out)
}

function writeRedirect(image: ClusterImage, redirect: Redirect | null, out: RecordBatch): Outcome {
  const value = redirect && JSON.stringify(redirect)
  if (value !== (image.configs.clusterDefaults().get(redirectKey) ?? null))
    out.add('config', { resourceType: ResourceType.BROKER, resourceName: '', name: redirectKey, value })
  return done
}

function rankOf({ phase }: Redirect): number {
  return redirectPhases.findIndex((it) => it === phase)
}
