// Runs the translated tools. Their output has the format of Kafka's tools, because scripts search it.
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, check, hasCode } from '../../network/client/admin-error.ts'
import { describeCluster } from '../../admin/cluster.ts'
import { listGroups } from '../../admin/groups/list-groups.ts'
import type { Millis } from '../../base/units.ts'
import { apiByKey, apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Context } from '../cluster/context.ts'
import { counted, escapeText } from '../cluster/output.ts'
import { configsOutput } from './configs.ts'
import type { ToolAction } from './parse-tool.ts'
import { quorumStatusOutput } from './quorum.ts'
import { topicsOutput } from './topics.ts'

const reconnectBackoffMs: Millis = 250
/** A broker responds alike whether it has started to create a topic or will never create it. */
const autoCreateMsMax: Millis = 5_000
/** The last attempt needs time too, or its timeout would hide the real error. */
const attemptMsMin: Millis = 1_000
/** A group that only stores offsets has no protocol type. */
const consumerProtocolTypes = ['consumer', '']

export async function perform(context: Context, action: ToolAction): Promise<void> {
  await waitForCluster(context, action)
  const lines = await outputOf(context, action)
  await context.write(lines.map((fields) => `${fields.map(escapeText).join('\t')}\n`).join(''))
}

/** Returns the lines to print, each as its tab-separated fields. */
async function outputOf(context: Context, action: ToolAction): Promise<string[][]> {
  const { client } = context
  switch (action.kind) {
    case 'topics':
      return topicsOutput(context, action.verb, action.flags)
    case 'configs':
      return configsOutput(context, action)
    case 'records':
      return autoCreate(client, action.topic).then(() => [])
    case 'cluster-id':
      return [[`Cluster ID: ${(await describeCluster(client)).clusterId}`]]
    case 'api-versions':
      return apiVersionsOutput(client)
    case 'groups':
      return (await listGroups(client)).filter((it) => consumerProtocolTypes.includes(it.protocolType)).map((it) => [it.groupId])
    case 'quorum-status':
      return quorumStatusOutput(client)
    case 'ready':
      return []
  }
}

/** Start-up scripts rely on Kafka's tools to wait for a cluster that is still starting. */
async function waitForCluster(context: Context, action: ToolAction): Promise<void> {
  const { client, flags } = context
  const { clock } = client.ports
  const deadline = clock.mono() + flags.timeout
  for (;;) {
    try {
      // The quorum's tool may connect to a controller, which does not serve Metadata.
      if (action.kind === 'quorum-status') {
        await client.version(apis.describeQuorum)
        return
      }
      const { brokers } = await client.metadata([], { timeoutMs: Math.max(deadline - clock.mono(), attemptMsMin) })
      if (action.kind !== 'ready' || brokers.length >= action.brokers) return
      throw new AdminError('REQUEST_TIMED_OUT', `Expected ${counted(action.brokers, 'broker')}, but found only ${brokers.length}.`)
    } catch (error) {
      if (!hasCode(error, 'UNREACHABLE', 'REQUEST_TIMED_OUT', 'WRONG_PROTOCOL') || clock.mono() >= deadline) throw error
      context.progress(`${error.message} Retrying.`)
      await client.sleep(reconnectBackoffMs)
    }
  }
}

/** Kafka's console clients create a missing topic if the broker allows it. `odradek produce` and `consume` report a topic that stays missing. */
async function autoCreate(client: AdminClient, name: string): Promise<void> {
  const request = () => client.toAny(apis.metadata, { topics: [{ name }], allowAutoTopicCreation: true })
  const missing: readonly number[] = [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.LEADER_NOT_AVAILABLE]
  await client.retrying({ timeoutMs: autoCreateMsMax }, request, ({ topics }) => topics.some((it) => missing.includes(it.errorCode)))
}

async function apiVersionsOutput(client: AdminClient): Promise<string[][]> {
  const { brokers } = await describeCluster(client)
  const outputs = brokers
    .filter((it) => !it.isFenced)
    .map(async ({ id, host, port, rack }) => {
      const { errorCode, apiKeys } = await client.toBroker(id, apis.apiVersions, {}, { versionMax: 0 })
      check(errorCode, `read the API versions of broker ${id}`)
      const ranges = apiKeys.map(({ apiKey, minVersion, maxVersion }, at) => {
        const range = minVersion === maxVersion ? `${minVersion}` : `${minVersion} to ${maxVersion}`
        return ['', `${apiByKey.get(apiKey)?.name ?? 'UNKNOWN'}(${apiKey}): ${range}${at < apiKeys.length - 1 ? ',' : ''}`]
      })
      return [[`${host}:${port} (id: ${id} rack: ${rack ?? 'null'} isFenced: false) -> (`], ...ranges, [')']]
    })
  return (await Promise.all(outputs)).flat()
}
