// Leaves one writable site after a failover. The link sets the fence, because only it can log in to the source.
import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { describeMirrors, type LinkDescription, type MirrorTopic, selectLink } from './describe-mirrors.ts'
import { awaitViews } from './links.ts'
import { alterMirror } from './requests.ts'

/** `pending`: the link has yet to reach the source, or to get the right. `unsupported`: the source runs Kafka. `skipped`: none was asked for. */
export type SourceFence = 'fenced' | 'pending' | 'unsupported' | 'skipped'

/** A reachable source is fenced much sooner. The topics already accept writes, but a script waits with its next step. */
const fenceWaitMs: Millis = 3_000

/** Only a stopped link fences its source. A failed topic no longer follows it, so both sites are meant to keep their own. */
export function checkTopicsNeedNoFence(topics: readonly MirrorTopic[]): void {
  const following = topics.find((it) => !['failed', 'stopped', 'fenced'].includes(it.state))
  if (following === undefined) return
  throw new AdminError(
    'INVALID_REQUEST',
    `A failover of single topics cannot fence the source, so both sites could write to ${following.name}. ` +
      'Use "odradek mirror promote --topic", fail over the whole link, or accept that with --no-fence-source.',
  )
}

/** For a stopped link. Without `fences`, it cancels a pending fence. */
export async function requestFence(client: AdminClient, link: LinkDescription, fences: boolean): Promise<void> {
  if (!fences && !link.fencesSource) return
  await alterMirror(client, { operation: fences ? 'fence-source' : 'release-source', link: link.name, topics: [] })
  // A broker that has yet to see the request would report the fence as set. A redirect has set it already.
  if (!link.redirects || link.state !== 'stopped')
    await awaitViews(client, (view) => view.links.some((it) => it.name === link.name && it.fencesSource === fences))
}

/** Returns early if the whole link has met a problem, such as an unreachable source. */
export async function awaitFence(client: AdminClient, name: string): Promise<SourceFence> {
  const read = async () => selectLink(await describeMirrors(client), name).link
  const link = await client.retrying({ timeoutMs: fenceWaitMs }, read, (it) => it.fencesSource && !it.problems.some(isOfLink))
  return link.fencesSource ? unsetFence(link) : 'fenced'
}

/** The state of a fence that was requested, and is not set. */
export function unsetFence({ problems }: Pick<LinkDescription, 'problems'>): 'pending' | 'unsupported' {
  return problems.some((it) => it.problem === 'fence-unsupported') ? 'unsupported' : 'pending'
}

function isOfLink({ topic, group }: LinkDescription['problems'][number]): boolean {
  return topic === '' && group === ''
}
