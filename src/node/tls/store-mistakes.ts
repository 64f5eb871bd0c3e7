// The mistakes that a node can find in its stores without asking a peer. Start-up, reloads, dynamic settings and `config check` share them.
import type { X509Certificate } from 'node:crypto'
import { Duplex } from 'node:stream'
import { checkServerIdentity } from 'node:tls'
import type { TlsUse } from '../../base/tls-settings.ts'
import type { Timestamp } from '../../base/units.ts'
import { setImmediate } from '../system/real-timers.ts'
import { allowsSigning, describe, leadsTo } from './certificates.ts'
import { type Credentials, createCredentials } from './credentials.ts'
import { subjectOf } from './distinguished-name.ts'
import { certificateProblem } from './handshake-failures.ts'
import { nameOf } from './stores.ts'
import { runTrial, serveTrial } from './trial-handshake.ts'

export interface Mistake {
  /** Identifies the check, so that the mistakes of two versions of the stores can be compared. */
  readonly check: string
  /** Names the setting, the file, the reason and the remedy. */
  readonly message: string
  /** False if some working clusters have this set-up, such as a trust store with only the peers' certificates. */
  readonly isCertain: boolean
}

/** The minimum of OpenSSL's security level 2, which is Node's default. */
const rsaBitsMin = 2048

export async function findMistakes(credentials: Credentials, use: TlsUse, now: Timestamp): Promise<readonly Mistake[]> {
  const { keystore } = credentials.settings
  const [entry] = credentials.entries
  if (keystore === null || entry === undefined) return []
  const mistakes: Mistake[] = []
  const add: AddMistake = (check, isCertain, problem) =>
    void mistakes.push({ check, isCertain, message: `${nameOf(keystore)}: ${describe(entry.certificate)} ${problem}` })
  checkTrust(credentials, use, entry.chain, add)
  await checkHandshake(credentials, use, now, add)
  checkHosts(credentials, use, add)
  checkPrincipal(credentials, use, add)
  // OpenSSL also accepts a key that is only for key agreement or encryption.
  if (!credentials.entries.some((it) => allowsSigning(it.certificate)))
    add('signing', false, 'has a key usage without digitalSignature, which Java peers refuse; issue it with digitalSignature')
  const bits = Math.min(...credentials.entries.map((it) => it.key.asymmetricKeyDetails?.modulusLength ?? Infinity))
  if (bits < rsaBitsMin) add('key size', false, `has a key of ${bits} bits, which some peers refuse; use at least ${rsaBitsMin} bits`)
  return mistakes
}

type AddMistake = (check: string, isCertain: boolean, problem: string) => void

/** Whether peers verify the certificate when this node connects to them. */
export function isClientIdentity({ settings }: Credentials, use: TlsUse): boolean {
  return use.connectsTo === 'zookeeper' || (use.connectsTo !== 'nobody' && settings.clientAuth !== 'none')
}

/** True without a trust store or a key store, because only a peer can tell then. */
export function trusts({ trusted }: Credentials, { entries }: Credentials): boolean {
  return trusted === null || entries.length === 0 || entries.some((it) => leadsTo(it.chain, trusted))
}

/** Nodes normally share one trust store, so a node's own store stands in for those of its peers. */
function checkTrust(credentials: Credentials, use: TlsUse, chain: readonly X509Certificate[], add: AddMistake): void {
  const { truststore } = credentials.settings
  if (use.connectsTo === 'nobody' || use.connectsTo === 'zookeeper' || !(use.accepts || isClientIdentity(credentials, use))) return
  const last = chain.at(-1)
  if (truststore === null || last === undefined || trusts(credentials, credentials)) return
  const isPinned = (chain.length === 1 && last.subject === last.issuer) || credentials.trusted?.some((it) => it.ca) !== true
  add(
    'trust',
    use.connectsTo === 'itself' || (use.connectsTo === 'nodes' && use.accepts && !isPinned),
    `is not trusted by ${nameOf(truststore)}, which lacks its issuer ${JSON.stringify(last.issuer.split('\n').reverse().join())}; ` +
      'keep that CA in the trust store of every node, or add the missing intermediate certificate to the key store',
  )
}

/** OpenSSL checks the key usage, the signatures, the intermediate CAs and the cipher suites, in a handshake of the stores with themselves. */
async function checkHandshake(credentials: Credentials, use: TlsUse, now: Timestamp, add: AddMistake): Promise<void> {
  const { settings, entries } = credentials
  const isClient = isClientIdentity(credentials, use)
  if (!use.accepts && !isClient) return
  const ownAnchors = trusts(credentials, credentials) && credentials.trusted !== null ? [] : entries.flatMap((it) => it.chain.slice(-1))
  const trusting = createCredentials({ ...settings, clientAuth: 'required' }, credentials, now, ownAnchors)
  const [near, far] = connectedStreams()
  serveTrial(far, 'listener', trusting)
  const result = await runTrial(near, { kind: 'listener', credentials: trusting, host: null, accepts: use.accepts })
  far.destroy()
  if (result.kind === 'failed' && use.accepts)
    add('server', true, `allows no handshake: ${result.cause}; check its key type and key usage, and ssl.cipher.suites`)
  if (result.kind !== 'finished') return
  const problemOf = (code: string, purpose: string): string =>
    code === 'INVALID_PURPOSE'
      ? `or its issuer has a key usage that does not allow ${purpose}; issue it with digitalSignature and the extended key usage ${purpose}`
      : `or its issuer ${certificateProblem(code)}; replace the certificate chain`
  const clientCode = result.verdict?.asClient ?? null
  if (use.accepts && result.peerCode !== null) add('server', true, problemOf(result.peerCode, 'serverAuth'))
  if (isClient && clientCode !== null)
    add('client', use.connectsTo === 'itself' || use.connectsTo === 'nodes', problemOf(clientCode, 'clientAuth'))
}

function checkHosts({ settings, entries }: Credentials, use: TlsUse, add: AddMistake): void {
  if (!settings.checksHostName) return
  for (const host of use.hosts) {
    if (entries.some((it) => checkServerIdentity(host, it.certificate.toLegacyObject()) === undefined)) continue
    const isCertain = use.connectsTo === 'itself' || use.connectsTo === 'nodes'
    add(`host ${host}`, isCertain, `does not name ${host}, this node's address; add it to the subject alternative names`)
  }
}

function checkPrincipal(credentials: Credentials, use: TlsUse, add: AddMistake): void {
  if (!isClientIdentity(credentials, use)) return
  const principal = principalOf(credentials, use)
  if (principal === null) return
  if (principal.name === null)
    add('mapping', use.connectsTo !== 'future-nodes', 'matches no rule of ssl.principal.mapping.rules; keep the subject, or add a rule')
  else if (principal.rights !== 'super-user' && principal.rights !== 'no-authorizer') {
    // A controller accepts only super users until the quorum has loaded the ACLs. A broker can wait for that.
    const isVoter = use.needsSuperUser && use.accepts
    const alternative =
      isVoter || principal.rights === 'acls' ? '' : ' (a new broker can have an ACL for ClusterAction on the cluster instead)'
    const problem = `gives the principal ${principal.name}, which is not in super.users; correct the subject, or add it on every node first${alternative}`
    add('super user', use.connectsTo === 'itself' && use.needsSuperUser, problem)
  }
}

/** Null if the certificate does not determine the node's principal. */
export function principalOf({ entries }: Credentials, use: TlsUse): ReturnType<NonNullable<TlsUse['principalOf']>> | null {
  const principals = entries.flatMap((it) => use.principalOf?.(subjectOf(it.certificate)) ?? [])
  return principals.find((it) => it.rights === 'super-user') ?? principals[0] ?? null
}

function connectedStreams(): readonly [Duplex, Duplex] {
  const streamTo = (other: () => Duplex): Duplex =>
    new Duplex({
      read: () => {},
      write: (bytes: Buffer, _encoding, done) =>
        setImmediate(() => {
          other().push(bytes)
          done()
        }),
      destroy: (error, done) => {
        setImmediate(() => other().push(null))
        done(error)
      },
    }).on('error', () => {})
  const near: Duplex = streamTo(() => far)
  const far: Duplex = streamTo(() => near)
  return [near, far]
}
