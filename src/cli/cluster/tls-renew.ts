import { join } from 'node:path'
import { type NodeTls, readTlsStatus } from '../../admin/tls-status.ts'
import type { Millis } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { pathExists, removeFile } from '../../node/system/files.ts'
import { summaryOf } from '../../node/tls/certificate-summary.ts'
import {
  type Authority,
  authorityText,
  checkCanIssue,
  createAuthority,
  endOf,
  isOwnAuthority,
  readAuthority,
  readCertificates,
  shortLifeWarnings,
} from '../deploy/authority.ts'
import { type CaStep, lastStepOf, stepAfter, stepObstacles } from '../deploy/ca-change.ts'
import type { CaFlags, NameFlags } from '../deploy/certificate-options.ts'
import { writeClientAddress } from '../deploy/client-address.ts'
import { readCluster, readDescriptionIn, writeCluster, writeHostFolder } from '../deploy/cluster-directory.ts'
import { adminFolderName, type ClusterDescription, folderNameOf, type NodeDescription } from '../deploy/description.ts'
import { replaceFile } from '../deploy/files.ts'
import { type ClusterTls, generatedName } from '../deploy/host-folder.ts'
import { oldCopyEvidence } from '../deploy/installed-certificates.ts'
import { hasJoined, type LiveCluster } from '../deploy/join-plan.ts'
import { withFormerAddresses, withNames } from '../deploy/names.ts'
import { CommandError, type Context, usageError } from './context.ts'
import { checkClusterId, type DeploymentFlags, deploymentLine, withClusterLock } from './deployment.ts'
import { readLive } from './node-join.ts'
import { waitFor } from './wait.ts'
import { clusterNameKey } from '../../config/tables/cluster-name.ts'

export interface RenewFlags extends DeploymentFlags, NameFlags, CaFlags {
  readonly offline?: boolean
  readonly newCa?: CaStep
  readonly wait: Millis
}

interface Deployment {
  readonly description: ClusterDescription
  readonly tls: ClusterTls
  /** The new CA, from `trust` until `issue`. */
  readonly next: Authority | null
  readonly lastStep: CaStep
}

export async function renew(context: Context, flags: RenewFlags): Promise<void> {
  const deployment = readDeployment(flags)
  const { ca, publicCa } = deployment.tls
  if (publicCa !== null) checkCanIssue(publicCa, 'server')
  if (flags.newCa === 'trust' && endOf(ca) < Date.now()) return replaceExpiredCa(context, flags, deployment)
  checkCanIssue(ca, 'node')
  return flags.newCa === undefined ? renewCertificates(context, flags, deployment) : takeStep(context, flags, deployment, flags.newCa)
}

async function renewCertificates(context: Context, flags: RenewFlags, deployment: Deployment): Promise<void> {
  const absent = flags.offline === true ? [] : await maybeReadAbsentBrokers(context, flags, deployment)
  const folders = await withClusterLock(context, flags, () => {
    const { description, tls } = readDeployment(flags)
    return writeFolders(context, flags, description, tls, absent)
  })
  for (const warning of shortLifeWarnings(deployment.tls)) context.note(warning)
  context.print({ folders }, () => [`Wrote new certificates into ${folders.join(', ')}.`, installAdvice(flags)])
}

/** A renewal must also work while the nodes are down, or after their certificates have expired. */
async function maybeReadAbsentBrokers(context: Context, flags: RenewFlags, deployment: Deployment): Promise<NodeDescription[]> {
  try {
    await checkClusterId(context, flags, deployment.description)
    // Without a quorum, a dedicated controller can be unlisted although it is a member.
    return absentNodes(deployment, await readCheckedNodes(context, flags, deployment)).filter((it) => it.roles.includes('broker'))
  } catch (error) {
    if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
    if (error.reason === 'untrusted-certificate') throw oldCopyError(flags, 'The brokers have certificates from another CA.')
    context.note(`Renewing without a check that ${flags.cluster} is current. ${error.message}`)
    return []
  }
}

async function readCheckedNodes(context: Context, flags: RenewFlags, { description, tls }: Deployment): Promise<NodeTls[]> {
  const nodes = await readTlsStatus(context.client)
  const evidence = oldCopyEvidence(nodes, description, tls)
  if (evidence !== null) throw oldCopyError(flags, evidence)
  return nodes
}

function oldCopyError(flags: RenewFlags, evidence: string): CommandError {
  const remedy = `Use the current directory, or run "${deploymentLine(flags, 'recover directory', '--from', 'HOST')}".`
  const override = flags.newCa === undefined ? ' If this directory is the current one, pass --offline.' : ''
  return new CommandError(`${flags.cluster} seems to be an old copy. ${evidence} Nothing was changed. ${remedy}${override}`)
}

function absentNodes({ description }: Deployment, listed: readonly NodeTls[]): NodeDescription[] {
  return description.nodes.filter((node) => node.isJoining !== true && !listed.some((it) => it.id === node.id))
}

/** No certificate of an expired CA is valid, so the three steps would preserve nothing. */
async function replaceExpiredCa(
  context: Context,
  flags: RenewFlags,
  { description, tls: { ca: expired, publicCa } }: Deployment,
): Promise<void> {
  context.clusterName = () => Promise.resolve(description.settings[clusterNameKey.name] ?? description.clusterId)
  await context.confirm(`The CA expired on ${new Date(endOf(expired)).toISOString()}. Replace it in one step?`)
  const folders = await withClusterLock(context, flags, () => {
    const { description, tls, next } = readDeployment(flags)
    const ca = endOf(tls.ca) < Date.now() ? (next ?? createAuthority(description.clusterId)) : tls.ca
    const written = writeFolders(context, flags, description, { ...tls, ca, trusted: ca.chain }, [])
    removeFile(adminPath(flags, 'next-ca.key'))
    return written
  })
  context.print({ step: 'finish', folders, isComplete: false }, () => [
    `Replaced the expired CA. Wrote ${folders.join(', ')}.`,
    keyAdvice(flags, 'ca.key'),
    'Copy each folder to its host, and run its install script there with --restart.',
    ...(publicCa === null ? [`Give ${adminPath(flags, 'ca.pem')} to every client.`] : []),
  ])
}

function installAdvice(flags: RenewFlags): string {
  const restarts = flags.clientAddress === undefined ? 'No node restarts.' : 'A broker with a new client address needs a restart.'
  return `Install them with "${deploymentLine(flags, 'deploy')}", or run each folder's install script on its host. ${restarts} git ignores the folders, so a commit installs nothing.`
}

async function takeStep(context: Context, flags: RenewFlags, deployment: Deployment, step: CaStep): Promise<void> {
  const { lastStep } = deployment
  if (step !== lastStep && step !== stepAfter[lastStep])
    throw usageError(
      `The steps are trust, issue and finish. The next one is "${deploymentLine(flags, 'tls renew', '--new-ca', stepAfter[lastStep])}".`,
    )
  await checkClusterId(context, flags, deployment.description)
  const nodes = await readCheckedNodes(context, flags, deployment)
  const { tls } = deployment
  const isCheck = step === 'finish' && lastStep === 'finish'
  // New certificates would need one more installation.
  if (isCheck && hasFinishedFolders(flags, deployment, absentNodes(deployment, nodes))) {
    await waitForStep(context, flags, step, tls.ca)
    return context.print({ step, folders: [], isComplete: true }, () => ['All nodes trust only the current CA.'])
  }
  const live = step === lastStep ? null : await readLive(context)
  if (live !== null) await checkReady(context, flags, deployment, step, live)
  const absent = absentNodes(deployment, await readTlsStatus(context.client))
  const folders = await withClusterLock(context, flags, () => {
    // Another command may have changed the directory during the checks.
    const current = readDeployment(flags)
    if (current.lastStep !== lastStep || current.tls.ca.chain[0].fingerprint256 !== tls.ca.chain[0].fingerprint256)
      throw new CommandError(`Another command has taken the step "${current.lastStep}" meanwhile. Nothing was changed.`)
    const { description } = current
    if (live !== null) checkNoJoin(flags, description, live)
    return writeFolders(context, flags, description, writeStep(flags, description, current.tls, current.next, step), absent)
  })
  if (isCheck) await waitForStep(context, flags, step, tls.ca)
  context.print({ step, folders, isComplete: false }, () => [
    `${outcomes[step]} Wrote ${folders.join(', ')}.`,
    ...(step === 'finish' ? [] : [keyAdvice(flags, step === 'trust' ? 'next-ca.key' : 'ca.key')]),
    installAdvice(flags),
    ...(tls.publicCa === null ? clientAdvice(flags, step) : []),
    `Then run "${deploymentLine(flags, 'tls renew', '--new-ca', step === 'finish' ? step : stepAfter[step])}"${step === 'finish' ? ' again, to check the result' : ''}.`,
  ])
}

function hasFinishedFolders({ cluster }: RenewFlags, { description, tls }: Deployment, absent: readonly NodeDescription[]): boolean {
  return description.nodes.every((node) => {
    const path = join(cluster, folderNameOf(node.host), 'ca.pem')
    return absent.includes(node) || !pathExists(path) || readCertificates(path).every((it) => it.raw.equals(tls.ca.chain[0].raw))
  })
}

function keyAdvice(flags: RenewFlags, name: 'ca.key' | 'next-ca.key'): string {
  return `Back up ${adminPath(flags, name)} now. It is the only copy of the new CA's key, and git ignores it.`
}

const outcomes: Readonly<Record<CaStep, string>> = {
  trust: 'Step 1 of 3: the nodes will trust the old and the new CA.',
  issue: 'Step 2 of 3: the nodes will use certificates from the new CA.',
  finish: 'Step 3 of 3: the nodes will trust only the new CA.',
}

function clientAdvice(flags: RenewFlags, step: CaStep): string[] {
  const path = adminPath(flags, 'ca.pem')
  if (step === 'trust')
    return [`Give ${path}, which now holds both CAs, to every client. Clients without it cannot connect after the next step.`]
  return step === 'finish' ? [`${path} now holds only the new CA. Give it to the clients, so that they stop trusting the old one.`] : []
}

function adminPath({ cluster }: RenewFlags, name: 'ca.pem' | 'ca.key' | 'next-ca.key'): string {
  return join(cluster, adminFolderName, name)
}

function readDeployment(flags: RenewFlags): Deployment {
  const { description: stored, tls } = readCluster(flags.cluster, flags)
  if (tls === null) throw usageError(`The cluster in ${flags.cluster} was created with --insecure, so it has no certificates.`)
  const path = adminPath(flags, 'next-ca.key')
  const description = withFormerAddresses(stored, withNames(stored, flags))
  const next = pathExists(path) ? readAuthority(path) : null
  // Otherwise the old CA would count as the new one, and "finish" would keep it.
  if (next === null && endOf(tls.ca) > Date.now() && tls.trusted.findLast(isOwnAuthority)?.raw.equals(tls.ca.chain[0].raw) === false)
    throw usageError(
      `The CA is being changed, but ${flags.cluster} lacks the new CA's key. Restore ${path}, or the newer ca.key after the step "issue". If it is lost, run "${deploymentLine(flags, 'recover directory', '--from', 'HOST')}".`,
    )
  const lastStep = lastStepOf({
    signer: tls.ca.chain[0].fingerprint256,
    trusted: tls.trusted.map((it) => it.fingerprint256),
    next: next?.chain[0].fingerprint256 ?? null,
  })
  return { description, tls, next: lastStep === 'trust' ? next : null, lastStep }
}

async function checkReady(
  context: Context,
  flags: RenewFlags,
  { description, tls, next, lastStep }: Deployment,
  step: CaStep,
  live: LiveCluster,
): Promise<void> {
  checkNoJoin(flags, description, live)
  await waitForStep(context, flags, lastStep, next ?? tls.ca)
  if (step === 'issue' && tls.publicCa === null)
    await context.confirm(`Does every client have the new ${adminPath(flags, 'ca.pem')}?`, { optional: true })
}

/** The cluster does not list a node that has not started, although its host may have an outdated folder. */
function checkNoJoin(flags: RenewFlags, { nodes }: ClusterDescription, live: LiveCluster): void {
  const joining = nodes.find((it) => !hasJoined(it, live))
  if (joining !== undefined)
    throw new CommandError(
      `Node ${joining.id} is still joining. Finish with "${deploymentLine(flags, 'node join', joining.host)}", or add --cancel.`,
    )
}

async function waitForStep(context: Context, flags: RenewFlags, step: CaStep, ca: Authority): Promise<void> {
  const read = async () => stepObstacles(step, await readTlsStatus(context.client), summaryOf(ca.chain[0]))
  const obstacles = await waitFor(context, flags, read, (it) => it[0] ?? null)
  if (obstacles.length === 0) return
  const remedy = `Install the current folders with "${deploymentLine(flags, 'deploy')}", and start, replace or remove any node that is down. "${deploymentLine(flags, 'tls renew', ...(step === 'finish' ? [] : ['--new-ca', step]))}" writes the folders again.`
  throw new CommandError(`Not all nodes have loaded the step "${step}". ${obstacles.join(' ')} ${remedy}`)
}

/** The new CA's key is stored before anything trusts it. */
function writeStep(
  flags: RenewFlags,
  description: ClusterDescription,
  before: ClusterTls,
  next: Authority | null,
  step: CaStep,
): ClusterTls {
  const nextPath = adminPath(flags, 'next-ca.key')
  let tls = before
  if (step === 'trust') {
    const created = next ?? createAuthority(description.clusterId)
    replaceFile(nextPath, authorityText(created))
    tls = { ...before, trusted: [before.ca.chain[0], created.chain[0]] }
  }
  if (step === 'issue') tls = { ...before, ca: next ?? before.ca }
  if (step === 'finish') tls = { ...before, trusted: [before.ca.chain[0]] }
  writeCluster(flags.cluster, { description, tls })
  if (step !== 'trust') removeFile(nextPath)
  return tls
}

/** A certificate gives its host the rights of a node, so the `absent` nodes get none. */
function writeFolders(
  context: Context,
  { cluster }: RenewFlags,
  description: ClusterDescription,
  tls: ClusterTls,
  absent: readonly NodeDescription[],
): string[] {
  const before = readDescriptionIn(cluster)
  for (const node of description.nodes) writeClientAddress(cluster, before, node)
  writeCluster(cluster, { description, tls })
  for (const { id, host } of absent) context.note(`Skipped ${host}, because node ${id} is not in the cluster.`)
  const nodes = description.nodes.filter((node) => !absent.some((it) => it.directoryId === node.directoryId))
  // In a checkout, a new server.properties would withdraw the edits that the hosts keep.
  const hadConfig = ({ host }: NodeDescription) => description.version < 3 || pathExists(join(cluster, folderNameOf(host), generatedName))
  return nodes.map((node) => writeHostFolder(cluster, { description, tls }, node, hadConfig(node) ? new Map() : null))
}
