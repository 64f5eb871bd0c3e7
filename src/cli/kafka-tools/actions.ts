// Runs the translated tools. Their output has the format of Kafka's tools, because scripts search it.
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check, hasCode } from '../../network/client/admin-error.ts'
import { describeCluster } from '../../admin/cluster.ts'
import type { Millis } from '../../base/units.ts'
import { apiByKey, apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Context } from '../cluster/context.ts'
import { escapeText } from '../cluster/output.ts'
import type { ToolAction } from './parse-tool.ts'
import { topicsOutput } from './topics.ts'

const reconnectBackoffMs: Millis = 250
/** A broker responds alike whether it has started to create a topic or will never create it. */
const autoCreateMsMax: Millis = 5_000

export async function perform(context: Context, action: ToolAction): Promise<void> {
  await waitForBroker(context)
  const lines = await outputOf(context, action)
  await context.write(lines.map((fields) => `${fields.map(escapeText).join('\t')}\n`).join(''))
}

/** Returns the lines to print, each as its tab-separated fields. */
async function outputOf(context: Context, action: ToolAction): Promise<string[][]> {
  const { client } = context
  if (action.kind === 'topics') return topicsOutput(context, action.verb, action.flags)
  if (action.kind === 'records') return autoCreate(client, action.topic).then(() => [])
  return action.kind === 'cluster-id' ? [[`Cluster ID: ${(await describeCluster(client)).clusterId}`]] : apiVersionsOutput(client)
}

/** Start-up scripts rely on Kafka's tools to wait for a broker that is still starting. */
async function waitForBroker(context: Context): Promise<void> {
  const { client, flags } = context
  const deadline = client.ports.clock.mono() + flags.timeout
  for (;;) {
    try {
      await client.metadata([])
      return
    } catch (error) {
      if (!hasCode(error, 'UNREACHABLE', 'REQUEST_TIMED_OUT', 'WRONG_PROTOCOL') || client.ports.clock.mono() >= deadline) throw error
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
