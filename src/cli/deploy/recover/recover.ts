// `odradek recover directory`: rebuilds the cluster directory from the hosts, and replaces a lost or expired CA.
//
// Steps: write the directory; make the nodes trust the CA, and give rejected nodes a certificate; restore the administrator's login;
// replace the other certificates; drop the former CAs. Each step follows from the hosts' files, so a repeated run continues.
import { cpSync, mkdtempSync, readdirSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import type { Millis } from '../../../base/units.ts'
import { adminUser, generatePassword } from '../../../node/generated-security.ts'
import { makeDirectories, pathExists, removeFile } from '../../../node/system/files.ts'
import { summaryOf } from '../../../node/tls/certificate-summary.ts'
import { leadsTo } from '../../../node/tls/certificates.ts'
import { CommandError, type Context, interruptedError, usageError } from '../../cluster/context.ts'
import { type DeploymentFlags, deploymentLine, withClusterLock } from '../../cluster/deployment.ts'
import { waitFor } from '../../cluster/wait.ts'
import type { Connect, Host, HostFiles } from '../hosts/host.ts'
import { secretsIn } from '../apply/journal.ts'
import { type Authority, authorityText, caFilesOf, certificatesText, createAuthority, readAuthority } from '../authority.ts'
import { type CaStep, stepObstacles } from '../ca-change.ts'
import type { CaFlags } from '../certificate-options.ts'
import { clientConfigOf, readDescriptionIn, writeAdminLogin, writeCluster, writeHostFolder } from '../cluster-directory.ts'
import { adminFolderName, type ClusterDescription } from '../description.ts'
import { replaceFile } from '../files.ts'
import { type Cluster, type ClusterTls, manifestName, tlsFiles } from '../host-folder.ts'
import { archiveName } from '../install-script.ts'
import { unlessDamaged } from '../revisions.ts'
import { isIssuedBy, isUsable, planCertificates } from './certificate-plan.ts'
import { installedClusterName, certificatesOf, type InstalledNode, installedNodeOf } from './installed-node.ts'
import { type ClusterAccess, clusterAccess } from './node-login.ts'
import { commonRelease, describeHosts, removeFormerFolders, writeInstalledFolder } from './rebuild.ts'
import { type Survey, survey, type SurveyFlags } from './survey.ts'

export interface RecoverFlags extends DeploymentFlags, SurveyFlags, CaFlags {
  readonly dryRun?: boolean
  readonly clientsReady?: boolean
  readonly wait: Millis
}

export async function recover(context: Context, flags: RecoverFlags, connect: Connect, access = clusterAccess(context)): Promise<void> {
  const sessions = new Map<string, Promise<Host>>()
  const connectOnce: Connect = (name) => {
    const session = sessions.getOrInsertComputed(name, () => connect(name))
    return session
  }
  const prepare = async (): Promise<Recovery> => {
    context.progress('Reading the hosts.')
    const known = unlessDamaged(() => readDescriptionIn(flags.cluster))
    const found = await survey(connectOnce, flags, known, access.readMembers)
    // An interrupt closes the sessions, so the survey takes their hosts for unreachable.
    context.signal.throwIfAborted()
    context.clusterName = () => Promise.resolve(installedClusterName(found.nodes))
    return new Recovery(context, flags, found, known, access)
  }
  try {
    checkDirectory(flags.cluster)
    let recovery = await prepare()
    const plan = recovery.planLines()
    if (flags.dryRun === true) return context.print({ plan }, () => plan)
    for (const line of plan) context.note(line)
    await context.confirm('Continue?')
    keepCopy(context, flags.cluster)
    await recovery.reconnect()
    // Only a running cluster knows all of its members.
    if (recovery.found.members === null) {
      await recovery.waitForQuorum()
      recovery = await prepare()
      if (recovery.found.members === null) throw new CommandError('The cluster has lost its quorum again. Repeat this command.')
      await recovery.reconnect()
    }
    await recovery.restoreLogin()
    recovery.report(await recovery.changeCa())
  } catch (error) {
    if (!context.signal.aborted) throw error
    throw interruptedError()
  } finally {
    await Promise.allSettled([...sessions.values()].map(async (it) => (await it).close()))
  }
}

class Recovery {
  readonly found: Survey
  private readonly context: Context
  private readonly access: ClusterAccess
  private readonly flags: RecoverFlags
  private readonly description: ClusterDescription
  private readonly rejected: ReadonlySet<number>
  private readonly isCaNew: boolean
  private tls: ClusterTls | null
  /** Follows the changes of the hosts. */
  private nodes: readonly InstalledNode[]

  constructor(context: Context, flags: RecoverFlags, found: Survey, known: ClusterDescription | null, access: ClusterAccess) {
    this.access = access
    this.context = context
    this.flags = flags
    this.found = found
    this.nodes = found.nodes
    const publicCa = publicCaOf(flags, found.nodes, known)
    this.description = describeHosts(found, known, publicCa?.files ?? null)
    const { isSecure, clusterId } = this.description
    const keys = ['ca.key', 'next-ca.key'].flatMap((it) => unlessDamaged(() => readAuthority(this.adminPath(it))) ?? [])
    const plan = planCertificates(isSecure ? found.nodes : [], keys, Date.now())
    const ca = plan.ca ?? createAuthority(clusterId)
    this.isCaNew = isSecure && plan.ca === null
    this.rejected = new Set(plan.rejected.map((it) => it.node.id))
    this.tls = isSecure ? { ca, trusted: [...plan.formerCas, ca.chain[0]], publicCa: publicCa?.authority ?? null } : null
    // An expired CA of the company must stop the command before the first change.
    for (const it of found.nodes) this.newCertificates(it)
  }

  planLines(): string[] {
    const { found, flags, tls } = this
    const step = (text: string, nodes: readonly InstalledNode[]): string[] =>
      nodes.length === 0 ? [] : [`- ${text} ${nodes.map((it) => it.node.host).join(', ')}.`]
    return [
      `Cluster ${found.clusterId}:`,
      ...found.problems.map((it) => `- Leave out ${it}`),
      ...step(`Write ${flags.cluster} with the settings and the release of`, found.nodes),
      ...(this.isCaNew
        ? [`- Create a CA, because ${flags.cluster} has no key of a valid, current one. Other copies of it stop working.`]
        : []),
      ...step(
        'Replace the expired or untrusted certificates of',
        found.nodes.filter((it) => this.needsCertificateNow(it)),
      ),
      ...step('Start the nodes of', found.nodes.filter(needsStart)),
      ...(found.members === null ? ['- Wait until the cluster responds, and do the same for its other members.'] : []),
      ...(tls === null ? [] : [`- Give the user ${adminUser} a new password, unless the one in ${flags.cluster} works.`]),
      ...step(
        `${tls?.publicCa === null ? 'When the clients trust the new CA, replace' : 'Replace'} the certificates of`,
        this.withFormerCa(),
      ),
    ]
  }

  /** Writes the directory, and makes the changes that cannot disturb a working connection. */
  async reconnect(): Promise<void> {
    const { context, flags, description, tls } = this
    const source = commonRelease(this.nodes)
    const archive = source === undefined ? null : (await source.host.fetchRelease(source.release)).bytes
    for (const it of this.nodes) await this.refresh(it)
    makeDirectories(this.adminPath(''), 0o700)
    await withClusterLock(context, flags, () => {
      if (archive === null) removeFile(this.adminPath(archiveName))
      else replaceFile(this.adminPath(archiveName), archive)
      this.writeAdmin()
      // Release 0.6.0 kept the last change here, and the hosts may have had others since.
      for (const name of readdirSync(this.adminPath('')))
        if (/^(?:apply\.json|previous-\w+\.tar\.gz)$/.test(name)) removeFile(this.adminPath(name))
      removeFormerFolders(flags.cluster, description)
      for (const it of this.nodes) writeInstalledFolder(flags.cluster, description, it)
    })
    if (tls !== null) {
      const trust = { 'ca.pem': certificatesText(tls.trusted) }
      for (const it of this.nodes)
        if (this.needsCertificateNow(it)) await this.update(it, this.newCertificates(it), 'has a new certificate')
        else if (!certificatesOf(it, 'ca.pem').some(({ raw }) => raw.equals(tls.ca.chain[0].raw)))
          await this.update(it, trust, 'trusts the new CA')
    }
    for (const it of this.nodes.filter(needsStart)) {
      await it.host.restart()
      await this.refresh(it, 'is started')
    }
  }

  async waitForQuorum(): Promise<void> {
    const obstacle = 'The cluster has no active controller.'
    const read = () => this.access.readMembers(this.nodes)
    if ((await waitFor(this.context, this.flags, read, (it) => (it === null ? obstacle : null))) !== null) return
    throw new CommandError(
      `${obstacle} Read "journalctl -u odradek" on the hosts. Then repeat this command, and name a broker and all controllers with --from.`,
    )
  }

  async restoreLogin(): Promise<void> {
    const { context, flags, tls } = this
    if (tls === null) return
    await this.waitForStep('trust', tls.ca)
    const clientConfig = clientConfigOf(flags.cluster)
    if (pathExists(clientConfig) && (await this.access.canLogIn(this.nodes, clientConfig))) return
    const password = generatePassword()
    await withClusterLock(context, flags, () => {
      writeAdminLogin(flags.cluster, password)
      this.writeAdmin()
    })
    await this.access.setPassword(this.nodes, password)
    context.note(`The user ${adminUser} has a new password, which is in ${this.adminPath('password')}.`)
  }

  /** Takes the steps `issue` and `finish` of a change of CA. Returns false if the clients need the new CA first. */
  async changeCa(): Promise<boolean> {
    const { context, flags, tls } = this
    if (tls === null) return true
    if (this.withFormerCa().length > 0 && tls.publicCa === null && flags.clientsReady !== true) {
      if (!context.asks) return false
      await context.confirm(`Does every client have the new ${this.adminPath('ca.pem')}?`, { declined: this.clientAdvice() })
    }
    for (const it of this.withFormerCa()) await this.update(it, this.newCertificates(it), 'has a new certificate')
    await this.waitForStep('issue', tls.ca)
    this.tls = { ...tls, trusted: [tls.ca.chain[0]] }
    for (const it of this.nodes.filter((node) => certificatesOf(node, 'ca.pem').length > 1))
      await this.update(it, { 'ca.pem': certificatesText(this.tls.trusted) }, 'trusts only the new CA')
    await withClusterLock(context, flags, () => {
      this.writeAdmin()
      for (const node of this.missing()) writeHostFolder(flags.cluster, this.cluster(), node)
    })
    await this.waitForStep('finish', tls.ca)
    return true
  }

  report(isComplete: boolean): void {
    const { context, flags, tls } = this
    const missing = this.missing()
    context.print({ clusterId: this.found.clusterId, isComplete, missingHosts: missing.map((it) => it.host) }, () => [
      isComplete ? `Recovered ${flags.cluster}. Back it up.` : `The recovery is not finished. ${this.clientAdvice()}`,
      ...(isComplete && tls?.publicCa === null ? [`Clients must trust ${this.adminPath('ca.pem')}.`] : []),
      ...missing.map(({ id, host }) => {
        const replace = deploymentLine(flags, 'node join', 'HOST', '--replace', String(id))
        return `Node ${id} on ${host} was left out. Repeat this command when it is back, or replace it with "${replace}".`
      }),
    ])
  }

  private clientAdvice(): string {
    return `Give ${this.adminPath('ca.pem')}, which holds the old and the new CA, to every client. Then repeat this command with --clients-ready.`
  }

  private cluster(): Cluster {
    return { description: this.description, tls: this.tls }
  }

  private adminPath(name: string): string {
    return join(this.flags.cluster, adminFolderName, name)
  }

  private missing(): ClusterDescription['nodes'] {
    return this.description.nodes.filter(({ id }) => !this.nodes.some((it) => it.node.id === id))
  }

  private withFormerCa(): InstalledNode[] {
    return this.nodes.filter((it) => this.tls !== null && !this.needsCertificateNow(it) && !isIssuedBy(it, this.tls.ca))
  }

  private needsCertificateNow(it: InstalledNode): boolean {
    return this.rejected.has(it.node.id) || (it.state.files['public.pem'] !== undefined && !isUsable(it, Date.now(), 'public.pem'))
  }

  private newCertificates({ node }: InstalledNode): HostFiles {
    return tlsFiles(this.cluster(), node)
  }

  /** Until the clients trust the new CA, its key is not in `ca.key`, so no other command can issue a certificate with it. */
  private writeAdmin(): void {
    const next = this.withFormerCa().length > 0 ? this.tls?.ca : undefined
    if (next !== undefined) replaceFile(this.adminPath('next-ca.key'), authorityText(next))
    // A checkout can resolve only the ids that the hosts know.
    const secrets = this.nodes.flatMap((it) => Object.entries(secretsIn(it.state.journal)))
    writeCluster(this.flags.cluster, this.cluster(), Object.fromEntries(secrets))
    removeFile(this.adminPath(next === undefined ? 'next-ca.key' : 'ca.key'))
  }

  private async update(it: InstalledNode, changes: HostFiles, outcome: string): Promise<void> {
    const { context, flags, description } = this
    // Rejects after an interrupt.
    await context.client.sleep(0)
    await it.host.writeFiles(await withClusterLock(context, flags, () => writeInstalledFolder(flags.cluster, description, it, changes)))
    await this.refresh(it, outcome)
  }

  private async refresh({ host, node }: InstalledNode, outcome?: string): Promise<void> {
    const state = await host.inspect({ withKeys: true })
    this.nodes = this.nodes.map((it) => (it.host === host ? (installedNodeOf(host, state) ?? it) : it))
    if (outcome !== undefined) this.context.note(`Node ${node.id} on ${node.host} ${outcome}.`)
  }

  /** A node that is down cannot be cut off. A node that runs on a host without a session blocks the step. */
  private async waitForStep(step: CaStep, ca: Authority): Promise<void> {
    const runs = (id: number): boolean => this.nodes.some((it) => it.node.id === id && it.state.process !== null)
    const read = async (): Promise<string[]> => {
      const loaded = (await this.access.readLoadedTls(this.nodes))?.filter((it) => it.state !== 'unreachable' || runs(it.id))
      return loaded === undefined ? ['No broker responds.'] : stepObstacles(step, loaded, summaryOf(ca.chain[0]))
    }
    const obstacles = await waitFor(this.context, this.flags, read, (it) => it[0] ?? null)
    if (obstacles.length > 0)
      throw new CommandError(
        `${[...obstacles, ...this.found.problems].join(' ')} Repair these nodes and repeat this command, or stop them and add --skip HOST.`,
      )
  }
}

/** A node with an expired certificate exits at its start, and an interrupted run may have replaced that certificate already. */
function needsStart({ state }: InstalledNode): boolean {
  return state.hasSystemd && state.process === null
}

function publicCaOf(flags: CaFlags, nodes: readonly InstalledNode[], known: ClusterDescription | null) {
  if (nodes.every((it) => it.state.files['public.pem'] === undefined)) {
    if (flags.caCert !== undefined) throw usageError('No broker has a certificate from an existing CA. Leave out --ca-cert.')
    return null
  }
  const files = caFilesOf(flags, known?.publicCa)
  if (files === null)
    throw usageError('Clients see certificates from an existing CA. Pass it with --ca-cert and --ca-key, as for "deploy init".')
  const authority = readAuthority(files.certificate, files.key, files.passwordFile)
  const other = nodes.find((it) => isUsable(it, Date.now(), 'public.pem') && !leadsTo(certificatesOf(it, 'public.pem'), authority.chain))
  if (other !== undefined)
    throw usageError(`The certificate that clients see on ${other.node.host} is not from ${files.certificate}. Pass its CA with --ca-cert.`)
  return { files, authority }
}

function checkDirectory(directory: string): void {
  const names = pathExists(directory) ? readdirSync(directory) : []
  if (names.length > 0 && !names.some((it) => it === adminFolderName || pathExists(join(directory, it, manifestName))))
    throw usageError(`${directory} is not empty, and is not a cluster directory. Choose another one with --cluster.`)
}

/** The directory may hold changes that were never applied. */
function keepCopy(context: Context, directory: string): void {
  if (!pathExists(directory) || readdirSync(directory).length === 0) return
  const copy = mkdtempSync(`${resolve(directory)}.before-recover-`)
  // The copy may lie in a repository, beyond the rule that ignores the directory.
  replaceFile(join(copy, '.gitignore'), '*\n')
  cpSync(directory, copy, { recursive: true, dereference: true, filter: (it) => !['.git', '.gitignore'].includes(basename(it)) })
  context.note(`Copied ${directory} to ${copy}. It holds secrets, so delete it when you no longer need it.`)
}
