// The requests before and after the records of a topic are copied. Each can be repeated.
import { StoreError } from '../../base/object-store.ts'
import type { Millis } from '../../base/units.ts'
import { restoreLink } from '../../metadata/mirrors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, check, hasCode, isRetriableError, onlyResult } from '../../network/client/admin-error.ts'
import { commitCopiedOffsets, commitCopiedShareOffsets, type GroupOffset } from '../../network/client/copied-offsets.ts'
import { apis } from '../../protocol/apis.ts'
import type { RestoredTopic } from '../../protocol/messages/mirrors.ts'
import { awaitMirrors } from '../mirrors/await-mirrors.ts'
import { describeMirrors, type MirrorTopic } from '../mirrors/describe-mirrors.ts'
import { alterMirror } from '../mirrors/requests.ts'
import { awaitPropagation } from '../propagation.ts'

const leaderWaitMs: Millis = 60_000

/** Whether the error ends the restore of one topic, while the others continue. */
export function isTopicFailure(error: unknown): error is AdminError | StoreError {
  return error instanceof StoreError || (error instanceof AdminError && error.code !== 'CANCELLED')
}

export async function prepareTopic(client: AdminClient, restored: RestoredTopic): Promise<MirrorTopic> {
  const { name, partitionCount } = restored
  await requestRestore(client, `create topic ${name}`, { restored })
  await requestRestore(client, `raise the leader epochs of topic ${name}`, { restored })
  await awaitPropagation(client, async (broker, attempt) => {
    const { topics } = await client.toBroker(broker, apis.describeMirrors, { topics: [name] }, attempt)
    return topics.some((it) => it.partitionCount >= partitionCount)
  })
  return awaitTopic(client, name, (it) => it.partitionCount >= partitionCount)
}

export function leaveProducerIdRange(client: AdminClient, producerId: number): Promise<void> {
  return requestRestore(client, 'move the producer ids', { sourceNextProducerId: producerId })
}

async function requestRestore(client: AdminClient, action: string, fields: { restored: RestoredTopic } | { sourceNextProducerId: number }) {
  const request = { operation: 'restore', link: restoreLink, topics: [], ...fields }
  const { errorCode, errorMessage } = await client.toController(apis.alterMirror, request, { errorCodes: (it) => [it.errorCode] })
  check(errorCode, action, errorMessage)
}

/** Returns the groups that refused because they have members. A new cluster first has to create `__consumer_offsets`. */
export async function commitOffsets(
  client: AdminClient,
  mirror: MirrorTopic | null,
  offsets: readonly GroupOffset[],
  { isShare = false } = {},
): Promise<string[]> {
  const versions = mirror && new Map([[mirror.name, mirror.version]])
  const once = { retry: false }
  const commit = () =>
    isShare && versions ? commitCopiedShareOffsets(client, versions, offsets, once) : commitCopiedOffsets(client, versions, offsets, once)
  // A coordinator may lag behind the topic's state. If another command has completed the topic, waiting does not help.
  const mayLag = async () =>
    (await describeMirrors(client, { topics: mirror ? [mirror.name] : [] })).topics.some((it) => it.version <= (mirror?.version ?? -1))
  const attempt = () =>
    commit().catch(async (error: unknown) => {
      if (isRetriableError(error) || (hasCode(error, 'INVALID_UPDATE_VERSION') && (await mayLag()))) return error
      throw error
    })
  const outcome = await client.retrying({ timeoutMs: leaderWaitMs }, attempt, (it) => it instanceof Error)
  if (outcome instanceof Error) throw outcome
  return [...outcome.keys()]
}

/** Waits until the leaders have sealed the logs. */
export async function makeWritable(client: AdminClient, name: string): Promise<MirrorTopic> {
  await alterMirror(client, { operation: 'failover', link: restoreLink, topics: [{ name }] })
  return awaitTopic(client, name, ({ state, partitions }) => state === 'stopped' && partitions.every((it) => it.isReady))
}

async function awaitTopic(client: AdminClient, name: string, isReady: (topic: MirrorTopic) => boolean): Promise<MirrorTopic> {
  const { topics } = await awaitMirrors(client, { topics: [name], waitMs: leaderWaitMs }, (mirrors) =>
    mirrors.topics.some(isReady) ? [] : [`Topic ${name} is not ready.`],
  )
  return onlyResult(topics, `describe topic ${name}`)
}
