// Finds the hosts of a cluster, and reads their files. Changes nothing.
import { parseAddresses } from '../../../base/address.ts'
import { CommandError } from '../../cluster/context.ts'
import { type Connect, HostError } from '../hosts/host.ts'
import { type ClusterDescription, parseHost } from '../description.ts'
import { controllerListKey } from '../host-folder.ts'
import { settingsOf } from '../merge-settings.ts'
import { type InstalledNode, installedNodeOf } from './installed-node.ts'
import type { ClusterAccess, Member } from './node-login.ts'

export interface Survey {
  readonly clusterId: string
  /** Ordered by id, and never empty. */
  readonly nodes: readonly InstalledNode[]
  /** Null if the cluster does not respond. `nodes` then has only controllers and the named hosts. */
  readonly members: readonly Member[] | null
  /** One line for each host that is left out. */
  readonly problems: readonly string[]
}

export interface SurveyFlags {
  readonly from: readonly string[]
  readonly skip?: readonly string[]
}

/** `connect` returns the same session for the same name. `known` may be outdated. */
export async function survey(
  connect: Connect,
  flags: SurveyFlags,
  known: ClusterDescription | null,
  readMembers: ClusterAccess['readMembers'],
): Promise<Survey> {
  const visited = new Set(flags.skip?.map(parseHost))
  const problems = new Map([...visited].map((it) => [it, `${it}: skipped.`]))
  const visit = async (name: string): Promise<InstalledNode[]> => {
    if (visited.has(name)) return []
    visited.add(name)
    try {
      const host = await connect(name)
      const installed = installedNodeOf(host, await host.inspect())
      if (installed === null) problems.set(name, `${name}: no node is installed.`)
      // The name may be an alias, and a second session would find the host locked.
      else visited.add(installed.node.host)
      return installed === null ? [] : [installed]
    } catch (error) {
      if (!(error instanceof HostError) || error.kind !== 'unreachable') throw error
      problems.set(name, error.message)
      return []
    }
  }
  const visitAll = async (names: readonly string[]) => (await Promise.all(names.map(parseHost).map(visit))).flat()

  const named = await visitAll(flags.from)
  if (named[0] === undefined) throw new CommandError(`${[...problems.values()].join(' ')} Name another host with --from.`)
  const clusterId = known?.clusterId ?? named[0].manifest.clusterId
  const foreign = named.find((it) => it.manifest.clusterId !== clusterId)
  if (foreign !== undefined)
    throw new CommandError(
      `${foreign.host.name} belongs to cluster ${foreign.manifest.clusterId}, not to ${clusterId}. Check --from and --cluster.`,
    )

  const found = [...named]
  let members = await readMembers(named)
  for (;;) {
    const controllers = known?.nodes.filter((it) => it.roles.includes('controller')) ?? []
    const listed = found.flatMap((it) => parseAddresses(settingsOf(it.config).get(controllerListKey) ?? '') ?? [])
    const more = await visitAll((members ?? [...controllers, ...listed]).map((it) => it.host))
    if (more.length === 0) break
    found.push(...more)
    members ??= await readMembers(more.filter((it) => it.manifest.clusterId === clusterId))
  }

  const own = found.filter((it) => it.manifest.clusterId === clusterId)
  const isMember = (it: InstalledNode): boolean => {
    const { id, host, directoryId } = it.node
    if (members !== null)
      return members.some((one) => one.id === id && one.host === host && (one.directoryId ?? directoryId) === directoryId)
    if (known?.removedNodes?.some((one) => one.directoryId === directoryId) === true) return false
    if (own.some((other) => other.node.id === id && other.manifest.writtenAt > it.manifest.writtenAt)) return false
    return named.includes(it) || it.state.isEnabled || it.state.process !== null
  }
  const nodes = own.filter(isMember).sort((a, b) => a.node.id - b.node.id)
  for (const { host } of found.filter((it) => !nodes.includes(it))) problems.set(host.name, `${host.name}: its node is not in the cluster.`)
  if (nodes.length === 0) throw new CommandError(`${[...problems.values()].join(' ')} Name another host with --from.`)
  return { clusterId, nodes, members, problems: [...problems.values()] }
}
