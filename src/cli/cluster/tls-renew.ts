import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { readTlsStatus } from '../../admin/tls-status.ts'
import type { Millis } from '../../base/units.ts'
import { summaryOf } from '../../node/tls/certificate-summary.ts'
import { type Authority, authorityText, createAuthority, readAuthority } from '../deploy/authority.ts'
import { type CaStep, lastStepOf, stepAfter, stepObstacles } from '../deploy/ca-change.ts'
import { readCluster, writeCluster, writeHostFolder } from '../deploy/cluster-directory.ts'
import { adminFolderName, type ClusterDescription } from '../deploy/description.ts'
import { replaceFile } from '../deploy/files.ts'
import type { ClusterTls } from '../deploy/host-folder.ts'
import { CommandError, type Context, usageError } from './context.ts'
import { checkClusterId, type DeploymentFlags, deploymentLine, withClusterLock } from './deployment.ts'
import { waitFor } from './wait.ts'

export interface RenewFlags extends DeploymentFlags {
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

const installAdvice = 'Copy each folder to its host, and run its install script there. No node restarts.'

export async function renew(context: Context, flags: RenewFlags): Promise<void> {
  const deployment = readDeployment(flags)
  const { newCa: step } = flags
  // A renewal contacts no node, so it also works after the certificates have expired.
  if (step === undefined) {
    const folders = await withClusterLock(context, flags, () => {
      const { description, tls } = readDeployment(flags)
      return writeFolders(flags, description, tls)
    })
    return context.print({ folders }, () => [`Wrote new certificates into ${folders.join(', ')}.`, installAdvice])
  }
  const { lastStep } = deployment
  if (step !== lastStep && step !== stepAfter[lastStep])
    throw usageError(
      `The steps are trust, issue and finish. The next one is "${deploymentLine(flags, 'tls renew', '--new-ca', stepAfter[lastStep])}".`,
    )
  await checkClusterId(context, flags, deployment.description)
  if (step !== lastStep) await checkReady(context, flags, deployment, step)
  const listed = new Set((await readTlsStatus(context.client)).map((it) => it.id))
  const { tls } = deployment
  const folders = await withClusterLock(context, flags, () => {
    // Another command may have changed the directory during the checks.
    const current = readDeployment(flags)
    if (current.lastStep !== lastStep || current.tls.ca.chain[0].fingerprint256 !== tls.ca.chain[0].fingerprint256)
      throw new CommandError(`Another command has taken the step "${current.lastStep}" meanwhile. Nothing was changed.`)
    const { description } = current
    if (step !== lastStep) checkNoJoin(flags, description)
    // The host of a removed node must not get a certificate from the new CA.
    const nodes = description.nodes.filter((it) => it.isJoining === true || listed.has(it.id))
    for (const { id, host } of description.nodes.filter((it) => !nodes.includes(it)))
      context.note(`Skipped ${host}, because node ${id} is not in the cluster.`)
    return writeFolders(flags, description, writeStep(flags, description, current.tls, current.next, step), nodes)
  })
  if (step === 'finish' && lastStep === 'finish') {
    await waitForStep(context, flags, step, tls.ca)
    return context.print({ step, folders, isComplete: true }, () => ['All nodes trust only the current CA.'])
  }
  context.print({ step, folders, isComplete: false }, () => [
    `${outcomes[step]} Wrote ${folders.join(', ')}.`,
    installAdvice,
    ...(tls.publicCa === null ? clientAdvice(flags, step) : []),
    `Then run "${deploymentLine(flags, 'tls renew', '--new-ca', step === 'finish' ? step : stepAfter[step])}"${step === 'finish' ? ' again, to check the result' : ''}.`,
  ])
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

function adminPath({ cluster }: RenewFlags, name: 'ca.pem' | 'next-ca.key'): string {
  return join(cluster, adminFolderName, name)
}

function readDeployment(flags: RenewFlags): Deployment {
  const { description, tls } = readCluster(flags.cluster)
  if (tls === null) throw usageError(`The cluster in ${flags.cluster} was created with --insecure, so it has no certificates.`)
  const path = adminPath(flags, 'next-ca.key')
  const stored = existsSync(path) ? readAuthority(path) : null
  const lastStep = lastStepOf({
    signer: tls.ca.chain[0].fingerprint256,
    trusted: tls.trusted.map((it) => it.fingerprint256),
    next: stored?.chain[0].fingerprint256 ?? null,
  })
  return { description, tls, next: lastStep === 'trust' ? stored : null, lastStep }
}

async function checkReady(
  context: Context,
  flags: RenewFlags,
  { description, tls, next, lastStep }: Deployment,
  step: CaStep,
): Promise<void> {
  checkNoJoin(flags, description)
  await waitForStep(context, flags, lastStep, next ?? tls.ca)
  if (step === 'issue' && tls.publicCa === null)
    await context.confirm(`Does every client have the new ${adminPath(flags, 'ca.pem')}?`, { optional: true })
}

/** The cluster does not list a node that has not started, although its host may have an outdated folder. */
function checkNoJoin(flags: RenewFlags, { nodes }: ClusterDescription): void {
  const joining = nodes.find((it) => it.isJoining === true)
  if (joining !== undefined)
    throw new CommandError(
      `Node ${joining.id} is still joining. Finish with "${deploymentLine(flags, 'node join', joining.host)}", or add --cancel.`,
    )
}

async function waitForStep(context: Context, flags: RenewFlags, step: CaStep, ca: Authority): Promise<void> {
  const read = async () => stepObstacles(step, await readTlsStatus(context.client), summaryOf(ca.chain[0]))
  const obstacles = await waitFor(context, flags, read, (it) => it[0] ?? null)
  if (obstacles.length === 0) return
  const remedy = `Install the current folders on these hosts, and start, replace or remove any node that is down. "${deploymentLine(flags, 'tls renew', '--new-ca', step)}" writes the folders again.`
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
  if (step !== 'trust') rmSync(nextPath, { force: true })
  return tls
}

function writeFolders({ cluster }: RenewFlags, description: ClusterDescription, tls: ClusterTls, nodes = description.nodes): string[] {
  return nodes.map((node) => writeHostFolder(cluster, { description, tls }, node))
}
