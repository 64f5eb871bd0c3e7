import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import type { linkFields, promotionFields } from '../../protocol/messages/mirrors.ts'
import type { StructOf } from '../../protocol/schema.ts'
import { awaitPropagation } from '../propagation.ts'
import { describeMirrors, type MirrorsView, selectLink } from './describe-mirrors.ts'
import { alterMirror, type InspectedSource, inspectSource, named } from './requests.ts'
import { selectedTopics } from './selected-topics.ts'

export type Link = Omit<StructOf<typeof linkFields>, keyof typeof promotionFields | 'fencesSource'>
export type LinkSettings = Omit<Link, 'name' | 'sourceClusterId' | 'state'>
export type LinkChanges = { readonly [Key in keyof LinkSettings]?: LinkSettings[Key] | undefined }

export interface SavedLink extends Link {
  /** The source's topics that match at present. */
  readonly matchedTopics: readonly string[]
  /** The matching topics that are not mirrored, because another local topic has their name. */
  readonly conflictingTopics: readonly string[]
}

/** Each setting comes from `changes`, from `base`, or is the default. */
export function linkSettings(changes: LinkChanges, base: LinkChanges = {}): LinkSettings {
  return {
    bootstrapServers: changes.bootstrapServers ?? base.bootstrapServers ?? [],
    credentials: changes.credentials ?? base.credentials ?? '',
    topics: changes.topics ?? base.topics ?? [],
    excludedTopics: changes.excludedTopics ?? base.excludedTopics ?? [],
    groups: changes.groups ?? base.groups ?? ['.*'],
    syncsAcls: changes.syncsAcls ?? base.syncsAcls ?? false,
    keepsDeletedRecords: changes.keepsDeletedRecords ?? base.keepsDeletedRecords ?? false,
    bytesPerSecond: changes.bytesPerSecond ?? base.bytesPerSecond ?? 0,
  }
}

export function createLink(client: AdminClient, name: string, changes: LinkChanges): Promise<SavedLink> {
  return saveLink(client, 'create', name, changes)
}

export function updateLink(client: AdminClient, name: string, changes: LinkChanges): Promise<SavedLink> {
  return saveLink(client, 'update', name, changes)
}

async function saveLink(client: AdminClient, operation: 'create' | 'update', name: string, changes: LinkChanges): Promise<SavedLink> {
  const mirrors = await describeMirrors(client)
  const existing = operation === 'update' ? selectLink(mirrors, name).link : undefined
  // Repeating `create` must succeed for a link of an older release, whose default was to keep deleted records.
  const settings = linkSettings(
    changes,
    existing ?? { keepsDeletedRecords: mirrors.links.find((it) => it.name === name)?.keepsDeletedRecords },
  )
  const source = await inspectSource(client, settings)
  if (existing !== undefined) checkSameSource(existing, source)
  const link = { name, ...settings, sourceClusterId: source.clusterId, state: existing?.state ?? 'active' }
  const others = new Set((await client.metadata(null)).topics.map((it) => it.name))
  for (const topic of mirrors.topics) if (topic.link === name) others.delete(topic.name)
  await alterMirror(client, { operation, link: name, settings: link, sourceNextProducerId: source.nextProducerId, topics: [] })
  await awaitViews(client, ({ links }) =>
    links.some((it) => it.name === name && JSON.stringify(linkSettings(it)) === JSON.stringify(settings)),
  )
  const taken = mirrors.topics.filter((it) => it.link !== name && it.sourceClusterId === source.clusterId)
  const matchedTopics = (await selectedTopics(client, link, source.topics, taken)).map((it) => it.name).sort()
  return { ...link, matchedTopics, conflictingTopics: matchedTopics.filter((it) => others.has(it)) }
}

export function checkSameSource({ name, sourceClusterId }: Link, { clusterId }: InspectedSource): void {
  if (clusterId !== sourceClusterId)
    throw new AdminError(
      'INCONSISTENT_CLUSTER_ID',
      `Link ${name} mirrors cluster ${sourceClusterId}, but the address leads to cluster ${clusterId} (source-cluster-changed).`,
    )
}

const linkStateAfter = { pause: 'paused', resume: 'active', delete: undefined }
const topicStatesBefore = { pause: ['mirroring'], resume: ['paused', 'promoting', 'failed'], delete: [] }

/** Without topics, it changes the link and all its topics. */
export async function changeLink(
  client: AdminClient,
  operation: keyof typeof linkStateAfter,
  name: string,
  topics: readonly string[] = [],
): Promise<void> {
  await alterMirror(client, { operation, link: name, topics: named(topics) })
  const before: readonly string[] = topicStatesBefore[operation]
  await awaitViews(client, (view) =>
    topics.length === 0
      ? view.links.find((it) => it.name === name)?.state === linkStateAfter[operation]
      : !view.topics.some((it) => topics.includes(it.name) && before.includes(it.state)),
  )
}

/** Lifts the fence of a promotion or a failback. */
export async function unfenceTopics(client: AdminClient, topics: readonly string[]): Promise<void> {
  if (topics.length === 0) return
  await alterMirror(client, { operation: 'unfence', link: '', topics: named(topics) })
  await awaitViews(client, (view) => !view.topics.some((it) => it.state === 'fenced' && topics.includes(it.name)))
}

export function awaitViews(client: AdminClient, isApplied: (view: MirrorsView) => boolean): Promise<void> {
  return awaitPropagation(client, async (broker, attempt) => isApplied(await client.toBroker(broker, apis.describeMirrors, {}, attempt)))
}
