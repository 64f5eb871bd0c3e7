// Decides whether new stores may replace the working ones (decision 0164). A change is refused only for something that works before it and
// fails after it, so an unusual set-up can be renewed, and an expired certificate does not block its replacement.
import { connect } from 'node:net'
import { addressOf } from '../../base/address.ts'
import type { TlsPeer, TlsUse } from '../../base/tls-settings.ts'
import type { Timestamp } from '../../base/units.ts'
import { describe, leadsTo, validityProblem } from './certificates.ts'
import type { Credentials } from './credentials.ts'
import { certificateProblem } from './handshake-failures.ts'
import { findMistakes, isClientIdentity, principalOf, trusts } from './store-mistakes.ts'
import { nameOf } from './stores.ts'
import { runTrial, type TrialResult } from './trial-handshake.ts'

/** Handshakes use this thread's CPU, so a large cluster is tried in parts. */
const concurrentTrialsMax = 8

export interface Change {
  readonly current: Credentials
  readonly next: Credentials
  readonly use: TlsUse
  readonly now: Timestamp
  /** A peer that times out blocks a change of CA. Otherwise it counts as stopped. */
  readonly waitsForPeers: boolean
}

/** The reason to refuse the change, with its setting, file and remedy; or null. */
export async function changeProblem(change: Change): Promise<string | null> {
  const { current, next, use, now } = change
  const mistakes = await findMistakes(next, use, now)
  const known = mistakes.length === 0 ? [] : await findMistakes(current, use, now)
  const added = mistakes.find(({ check }) => !known.some((it) => it.check === check))
  return added?.message ?? lostIntermediate(change) ?? lostAcls(change) ?? (await peersProblem(change))
}

/** Clients' trust stores are unknown, but they needed the intermediate certificate so far. */
function lostIntermediate({ current, next, use }: Change): string | null {
  if (use.connectsTo !== 'nobody') return null
  const intermediates = current.entries.flatMap((it) => it.chain.slice(1)).filter((it) => it.subject !== it.issuer)
  for (const { certificate, chain } of next.entries) {
    const last = chain.at(-1) ?? certificate
    const lost = intermediates.find((it) => !it.raw.equals(last.raw) && leadsTo([last], [it]))
    if (lost !== undefined && !leadsTo([last], next.trusted ?? []))
      return `${keystoreOf(next)}: ${describe(certificate)} lacks its intermediate CA; append ${describe(lost)}`
  }
  return null
}

/** A node that is not a super user depends on the ACLs of its principal. */
function lostAcls({ current, next, use }: Change): string | null {
  const [before, after] = [principalOf(current, use), principalOf(next, use)]
  if (!isClientIdentity(next, use) || after?.rights !== 'none' || before === null || before.name === after.name) return null
  const remedy = 'keep the subject, or create the ACLs of the new principal first'
  return `${keystoreOf(next)}: the certificate changes the principal from ${before.name} to ${after.name}, which lacks CLUSTER_ACTION; ${remedy}`
}

type Opinion = 'agrees' | 'timed-out' | 'unknown' | { readonly problem: string }

async function peersProblem(change: Change): Promise<string | null> {
  const { current, next, use, now } = change
  const peers = use.peers()
  let hasAgreement = false
  for (let start = 0; start < peers.length; start += concurrentTrialsMax) {
    const part = peers.slice(start, start + concurrentTrialsMax)
    const opinions = await Promise.all(part.map((peer) => opinionOf(peer, change)))
    for (const opinion of opinions) if (typeof opinion === 'object') return opinion.problem
    const silent = part[opinions.indexOf('timed-out')]
    if (silent !== undefined && change.waitsForPeers && changesAuthorities(change)) return noResponse(silent, next)
    hasAgreement ||= opinions.includes('agrees')
  }
  const isWorking = trusts(current, current) && current.entries.some((it) => validityProblem(it.certificate, now) === null)
  if (peers.length === 0 || hasAgreement || !isWorking || use.connectsTo === 'zookeeper') return null
  // No peer gave a verdict, so assume that they have this node's current stores.
  if (!(use.accepts || isClientIdentity(next, use)) || (trusts(current, next) && trusts(next, current))) return null
  return `${storesOf(next)}: the new certificate and trust store do not work with the previous ones, which other nodes may have; ${caChange}`
}

function noResponse(peer: TlsPeer, next: Credentials): string {
  return `${storesOf(next)}: ${nameOfPeer(peer)} has not completed a trial handshake, which this change needs; check that peer`
}

const caChange = 'add the new CA to every trust store, then replace the certificates, then remove the old CA'

function changesAuthorities({ current, next }: Change): boolean {
  const issuersOf = ({ entries }: Credentials): string => entries.map((it) => it.chain.at(-1)?.issuer).join()
  const isDropped = current.trusted?.some((old) => next.trusted?.some((it) => it.raw.equals(old.raw)) !== true) ?? next.trusted !== null
  return isDropped || !trusts(current, next) || issuersOf(current) !== issuersOf(next)
}

async function opinionOf(peer: TlsPeer, { current, next, use, waitsForPeers }: Change): Promise<Opinion> {
  const ownCodeOf = (result: TrialResult): string | null => {
    if (result.kind !== 'finished' || result.verdict === null) return null
    return (peer.isControllerClient ? null : result.verdict.asClient) ?? (use.accepts ? result.verdict.asServer : null)
  }
  const after = await tryPeer(peer, next, use)
  if (after.kind === 'absent') return 'unknown'
  if (after.kind === 'timed-out') return 'timed-out'
  const ownCode = ownCodeOf(after)
  if (after.kind === 'finished' && after.peerCode === null && ownCode === null) return after.verdict === null ? 'unknown' : 'agrees'
  const before = await tryPeer(peer, current, use)
  if (before.kind !== 'finished') return before.kind === 'timed-out' && waitsForPeers ? { problem: noResponse(peer, next) } : 'unknown'
  const name = nameOfPeer(peer)
  if (after.kind === 'failed') {
    // A peer also closes connections when it is busy or stops, so one failure proves nothing.
    if ((await tryPeer(peer, next, use)).kind !== 'failed') return 'timed-out'
    const remedy = "check the certificate's issuer and purposes against that peer's trust store"
    return { problem: `${storesOf(next)}: a handshake with ${name} succeeds only with the previous stores: ${after.cause}; ${remedy}` }
  }
  if (after.peerCode !== null && before.peerCode === null) {
    const store = next.settings.truststore === null ? 'The default trust store' : nameOf(next.settings.truststore)
    const remedy = 'keep its CA until that certificate is replaced'
    return { problem: `${store}: ${name} presents a certificate that then ${certificateProblem(after.peerCode)}; ${remedy}` }
  }
  if (ownCode === null || ownCodeOf(before) !== null) return 'unknown'
  const remedy = ownCode === 'INVALID_PURPOSE' ? 'issue it with clientAuth' : "add its CA to that node's trust store first"
  return { problem: `${keystoreOf(next)}: ${name} rejects the new certificate, which ${certificateProblem(ownCode)}; ${remedy}` }
}

function tryPeer({ host, port, isControllerClient }: TlsPeer, credentials: Credentials, { accepts }: TlsUse): Promise<TrialResult> {
  const kind = isControllerClient ? 'controller-client' : 'listener'
  return runTrial(connect({ host, port }), { kind, credentials, accepts, host: credentials.settings.checksHostName ? host : null })
}

function nameOfPeer(peer: TlsPeer): string {
  return `${peer.name} (${addressOf(peer)})`
}

function keystoreOf({ settings }: Credentials): string {
  return settings.keystore === null ? 'ssl.keystore.location' : nameOf(settings.keystore)
}

function storesOf(credentials: Credentials): string {
  const { keystore, truststore } = credentials.settings
  return [keystore, truststore].flatMap((it) => (it === null ? [] : nameOf(it))).join(' and ') || keystoreOf(credentials)
}
