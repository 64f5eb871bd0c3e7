import {
  alterConfigs,
  type ConfigChange,
  type ConfigEntry,
  type ConfigResource,
  describeConfigs,
  ownSource,
  resourceLabel,
} from '../../network/client/configs.ts'
import { closestName } from '../../base/spelling.ts'
import { brokerSynonyms } from '../../config/broker-configs.ts'
import { groupConfigs } from '../../config/topic-configs.ts'
import { changeLines, confirmSettings, deletionsOf, settingsOf } from './config-changes.ts'
import { CommandError, type Context, usageError } from './context.ts'
import { table } from './output.ts'

interface ResourceFlags {
  readonly topic?: string
  readonly broker?: number
  readonly cluster?: boolean
  readonly group?: string
  readonly brokerLogger?: number
}

export interface DescribeFlags extends ResourceFlags {
  readonly all?: boolean
}

export interface ChangeFlags extends ResourceFlags {
  readonly dryRun: boolean
}

export async function describe(context: Context, names: readonly string[], flags: DescribeFlags): Promise<void> {
  const resource = resourceOf(flags)
  const entries = await entriesOf(context, resource)
  const configs =
    names.length > 0
      ? names.map((name) => entryNamed(entries, name, resource))
      : entries.filter((it) => flags.all === true || flags.cluster === true || it.source === ownSource(resource))
  context.print(configs, () =>
    table(
      ['NAME', 'VALUE', 'SOURCE'],
      configs.map((it) => [it.name, it.isSensitive ? '(sensitive)' : it.value, it.source]),
    ),
  )
  // As in Kafka, a broker reports the default of a key that a dynamic synonym overrides, even if its file sets that key.
  for (const { name } of resource.type === 'broker' ? configs : []) {
    const synonyms = brokerSynonyms(name).flatMap((key) => entries.filter((it) => it.name === key))
    const winner = synonyms.find((it) => it.name === name || it.source.startsWith('DYNAMIC_'))
    if (winner !== undefined && winner.name !== name)
      context.note(`${name} has no effect, because ${winner.name}=${winner.value} overrides it.`)
  }
}

export function set(context: Context, texts: readonly string[], flags: ChangeFlags): Promise<void> {
  return change(context, settingsOf(context, texts), flags)
}

export async function remove(context: Context, names: readonly string[], flags: ChangeFlags): Promise<void> {
  const [resource, deletions] = [resourceOf(flags), deletionsOf(names)]
  // A broker accepts the deletion of any name, which would hide a misspelling.
  const entries = await entriesOf(context, resource)
  // After a rollback, brokers hide a later release's group keys, and refuse every change that keeps one.
  for (const name of names) if (resource.type !== 'group' || !groupConfigs.has(name)) entryNamed(entries, name, resource)
  await change(context, deletions, flags)
}

async function change(context: Context, changes: readonly ConfigChange[], flags: ChangeFlags): Promise<void> {
  const resource = resourceOf(flags)
  await alterConfigs(context.client, [{ ...resource, changes }], { validateOnly: true })
  const loss = await confirmSettings(context, { ...resource, changes }, flags.dryRun)
  if (!flags.dryRun) await alterConfigs(context.client, [{ ...resource, changes }])
  context.print({ ...resource, configs: changes.map((it) => it.name), altered: !flags.dryRun, loss }, () =>
    changeLines({ ...resource, changes }, flags.dryRun),
  )
}

async function entriesOf(context: Context, resource: ConfigResource): Promise<ConfigEntry[]> {
  return (await describeConfigs(context.client, [resource])).flatMap((it) => it.configs)
}

function entryNamed(entries: readonly ConfigEntry[], name: string, resource: ConfigResource): ConfigEntry {
  const entry = entries.find((it) => it.name === name)
  if (entry !== undefined) return entry
  const closest = closestName(
    name,
    entries.map((it) => it.name),
  )
  throw new CommandError(
    `There is no property ${name} for ${resourceLabel(resource)}.${closest === undefined ? '' : ` Did you mean ${closest}?`}`,
  )
}

function resourceOf({ topic, broker, cluster, group, brokerLogger }: ResourceFlags): ConfigResource {
  const named: ConfigResource[] = []
  if (topic !== undefined) named.push({ type: 'topic', name: topic })
  if (broker !== undefined) named.push({ type: 'broker', name: String(broker) })
  if (cluster === true) named.push({ type: 'broker', name: '' })
  if (group !== undefined) named.push({ type: 'group', name: group })
  if (brokerLogger !== undefined) named.push({ type: 'broker-logger', name: String(brokerLogger) })
  const [resource] = named
  if (resource === undefined || named.length > 1)
    throw usageError('Pass exactly one of --topic, --broker, --cluster, --group and --broker-logger.')
  return resource
}
