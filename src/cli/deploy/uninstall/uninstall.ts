// `odradek deploy uninstall`: inspect, name the data, ask, stop every node, erase. It never writes the cluster directory.
// A node that has been part of a cluster goes only with the cluster's id, and either with all other nodes or after its removal.
import { partitionList } from '../../../admin/health/evaluate.ts'
import { nameOf } from '../../../admin/topics.ts'
import { parseAddresses } from '../../../base/address.ts'
import { messageOf } from '../../../base/log-text.ts'
import { pathExists } from '../../../node/system/files.ts'
import { checkSubjects, confirmAdded } from '../../cluster/confirm-loss.ts'
import { CommandError, type Context, interruptedError } from '../../cluster/context.ts'
import { counted, formatBytes } from '../../cluster/output.ts'
import { type Connect, type Host, HostError } from '../hosts/host.ts'
import { sshConnector } from '../hosts/ssh-host.ts'
import { descriptionPathOf, readDescriptionIn } from '../cluster-directory.ts'
import { parseHost } from '../description.ts'
import { configName, controllerListKey } from '../host-folder.ts'
import { settingsOf } from '../merge-settings.ts'
import { installedClusterName, type InstalledNode, installedNodeOf } from '../recover/installed-node.ts'
import { type ClusterAccess, clusterAccess } from '../recover/node-login.ts'
import type { UninstallFlags } from './command.ts'
import type { Identity, Inventory } from './removal.ts'

type Target = InstalledNode & { readonly identity: Identity; readonly data: Inventory }
/** Returns the installed nodes, and a problem for each host whose state is unknown. */
type Visit = (names: readonly string[]) => Promise<{ nodes: InstalledNode[]; problems: string[] }>

export async function uninstall(
  context: Context,
  flags: UninstallFlags,
  connect: Connect = sshConnector({ user: flags.sshUser, options: flags.sshOption, env: context.terminal.env, signal: context.signal }),
  access = clusterAccess(context),
): Promise<void> {
  const sessions = new Map<string, Promise<Host>>()
  const skipped = flags.skip?.map(parseHost) ?? []
  const visit: Visit = async (names) => {
    const problems: string[] = []
    const nodes = [...new Set(names.map(parseHost))].map(async (name) => {
      const session = sessions.getOrInsertComputed(name, () => connect(name))
      try {
        const state = await (await session).inspect()
        // An interrupted run may have deleted the settings.
        const node = installedNodeOf(await session, { ...state, files: { [configName]: '', ...state.files } })
        if (node === null && configName in state.files) problems.push(`${name}: /etc/odradek has no node.json. Remove this node by hand.`)
        if (node !== null && skipped.includes(name)) problems.push(`${name} has a node and is reachable, so --skip cannot name it.`)
        return node ?? []
      } catch (error) {
        if (!(error instanceof HostError) || error.kind !== 'unreachable') throw error
        if (!skipped.includes(name)) problems.push(`${error.message} If the host is gone for good, name it with --skip.`)
        return []
      }
    })
    return { nodes: (await Promise.all(nodes)).flat(), problems }
  }
  try {
    await run(context, flags, () => plan(flags, visit, access))
  } catch (error) {
    throw context.signal.aborted ? interruptedError() : error
  } finally {
    await Promise.allSettled([...sessions.values()].map(async (it) => (await it).close()))
  }
}

async function run(context: Context, flags: UninstallFlags, readPlan: () => ReturnType<typeof plan>): Promise<void> {
  const refuse = (reasons: readonly string[], outcome = 'Nothing was changed.'): void => {
    context.signal.throwIfAborted()
    for (const reason of reasons) context.note(reason)
    if (reasons.length > 0) throw new CommandError(outcome)
  }
  const { targets, refusals } = await readPlan()
  const hosts = targets.map(summaryOf)
  context.print({ hosts, refusals }, () => hosts.flatMap(linesOf))
  refuse(refusals)
  if (targets.length === 0) return context.note('No node is installed.')
  const shownTopics = topicsIn(targets.map((it) => it.data))
  checkSubjects(context, shownTopics, { dryRun: flags.dryRun })
  if (flags.dryRun === true) return context.note('This was a dry run. Nothing was changed.')
  context.clusterName = () => Promise.resolve(installedClusterName(targets))
  await context.confirm(`Delete ${counted(targets.length, 'node')} with all data? This cannot be undone.`)
  // The cluster may have started while the question was open.
  if (context.asks) {
    const latest = await readPlan()
    refuse(latest.refusals)
    const topics = topicsIn(latest.targets.map((it) => it.data))
    checkSubjects(context, topics)
    await confirmAdded(context, shownTopics, topics)
  }
  const failuresOf = async (step: (target: Target) => Promise<unknown>): Promise<string[]> =>
    (await Promise.allSettled(targets.map(step))).flatMap((it) => (it.status === 'rejected' ? messageOf(it.reason) : []))
  const stop = async ({ host, state }: Target) => state.hasSystemd && host.disable()
  const stopped = 'No data was deleted. Run the command again, or start the stopped nodes with "odradek deploy".'
  refuse(await failuresOf(stop), stopped)
  // Clients could create topics until the nodes stopped.
  if (context.flags.allowLoss !== undefined)
    checkSubjects(context, topicsIn(await Promise.all(targets.map((it) => it.host.inventory(it.identity)))), { outcome: stopped })
  const erase = async ({ host, identity }: Target): Promise<void> => {
    const kept = await host.erase(identity)
    context.note(`${host.name}: uninstalled node ${identity.nodeId}.${kept.length === 0 ? '' : ` Kept ${kept.join(', ')}.`}`)
  }
  refuse(await failuresOf(erase), 'The uninstall is not finished. Run the command again to continue.')
}

/** Includes the topics whose logs are empty, because the journal may hold their records. */
function topicsIn(inventories: readonly Inventory[]): string[] {
  return inventories.flatMap((it) => it.logs).map((it) => it.topic)
}

async function plan(flags: UninstallFlags, visit: Visit, access: ClusterAccess): Promise<{ targets: Target[]; refusals: string[] }> {
  const description = flags.host === undefined || pathExists(descriptionPathOf(flags.cluster)) ? readDescriptionIn(flags.cluster) : null
  const described = description?.nodes.map((it) => it.host) ?? []
  const { nodes, problems: refusals } = await visit(flags.host ?? described)
  const targets = await Promise.all(
    nodes.map(async (it) => {
      const identity = { clusterId: it.manifest.clusterId, nodeId: it.node.id, directoryId: it.node.directoryId }
      return { ...it, identity, data: await it.host.inventory(identity) }
    }),
  )
  const clusterId = flags.clusterId ?? targets[0]?.identity.clusterId
  for (const { host, identity, state } of targets) {
    if (identity.clusterId !== clusterId)
      refusals.push(`${host.name} belongs to cluster ${identity.clusterId}, not to ${clusterId}. Check the hosts.`)
    if (state.hasUnit && state.startCommand?.usesSettings === false)
      refusals.push(`${host.name}: ExecStart in ${state.startCommand.file} names other settings. Correct it, or remove this node by hand.`)
  }
  if (refusals.length > 0 || !targets.some((it) => it.data.stage === 'used')) return { targets, refusals }
  refusals.push(...(await memberRefusals(targets, description?.clusterId === clusterId ? described : [], visit, access)))
  if (flags.clusterId === undefined && flags.dryRun !== true)
    refusals.push('This cluster may have been in use. To delete the data above, pass its id with --cluster-id.')
  return { targets, refusals }
}

/** Only the cluster can show that it does not need a node. Without its response, every node counts as a member. */
async function memberRefusals(
  targets: readonly Target[],
  described: readonly string[],
  visit: Visit,
  access: ClusterAccess,
): Promise<string[]> {
  const visitOthers = async (names: readonly string[]) => {
    const { nodes, problems } = await visit(names.filter((name) => !targets.some((it) => it.node.host === name || it.host.name === name)))
    return { nodes: nodes.filter((it) => it.manifest.clusterId === targets[0]?.identity.clusterId), problems }
  }
  const controllers = targets.flatMap((it) => parseAddresses(settingsOf(it.config).get(controllerListKey) ?? '') ?? [])
  const listed = await visitOthers([...described, ...controllers.map((it) => it.host)])
  const members = await access.readMembers([...listed.nodes, ...targets])
  // The host's name also finds its further brokers. A replacement has the same id, but another host and directory id.
  const isMember = ({ node, state }: Target): boolean =>
    members?.some((it) => it.host === node.host || it.directoryId === node.directoryId || (it.id === node.id && state.process !== null)) ??
    true
  const needed = targets.filter((it) => it.data.stage === 'used' && isMember(it))
  if (needed.length === 0) return lastCopyRefusals(targets, await access.readOfflinePartitions([...listed.nodes, ...targets]))
  const { nodes, problems } = members === null ? listed : await visitOthers(members.map((it) => it.host))
  if (nodes.length === 0) return problems.map((it) => `The cluster may continue on ${it}`)
  const finding = members === null ? 'may be a member of the cluster, which does not respond' : 'is a member of the cluster'
  return [
    ...needed.map(({ host, node }) => `${host.name}: node ${node.id} ${finding}. First run "odradek node remove ${node.id}".`),
    `To delete the whole cluster, name all its hosts with --host, including ${nodes.map((it) => it.host.name).join(', ')}.`,
  ]
}

/** A node can be replaced or removed while it alone has the records of a partition. */
function lastCopyRefusals(targets: readonly Target[], offline: readonly string[] | null): string[] {
  if (offline === null) return ['The cluster no longer responds. Run the command again.']
  return targets.flatMap(({ host, data }) => {
    const stored = new Set(data.logs.filter((it) => it.bytes > 0).map(nameOf))
    const names = offline.filter((it) => stored.has(it))
    const remedy = 'First restore the records, or give them up with "odradek cluster leader elect --unclean" or "odradek topic delete".'
    return names.length === 0 ? [] : `${host.name} may have the last copy of ${partitionList(names)} without a leader. ${remedy}`
  })
}

function summaryOf({ host, state, config, identity, data: { logs, ...data } }: Target) {
  const topics = [...Map.groupBy(logs, (it) => it.topic)].map(([name, all]) => ({
    name,
    logs: all.length,
    bytes: all.reduce((sum, it) => sum + it.bytes, 0),
  }))
  const isTiered = settingsOf(config).get('remote.log.storage.system.enable') === 'true'
  return { host: host.name, ...identity, isTiered, isRunning: state.process !== null, ...data, topics }
}

function linesOf({
  host,
  nodeId,
  clusterId,
  isRunning,
  isTiered,
  stage,
  directories,
  unknown,
  topics,
}: ReturnType<typeof summaryOf>): string[] {
  const remark = { unused: ', never joined a quorum', used: '', erasing: ', partly uninstalled' }[stage]
  return [
    `${host}: node ${nodeId} of cluster ${clusterId} (${isRunning ? 'running' : 'stopped'}${remark})`,
    '  delete the service, the settings, the keys and the releases that "deploy" installed',
    ...directories.map((it) => `  delete the metadata and logs in ${it}`),
    ...topics.map((it) => `  delete topic ${it.name}: ${counted(it.logs, 'log')}, ${formatBytes(it.bytes)}`),
    ...(isTiered ? ['  keep the objects in the remote store'] : []),
    ...unknown.map((it) => `  keep ${it}, which has no meta.properties of this node. If its disk is not mounted, mount it first.`),
  ]
}
