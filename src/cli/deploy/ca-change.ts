// The decisions of a change of the cluster's CA. Pure.
//
// Invariant: every node trusts the CA of every certificate in use. A step is therefore written only after all nodes have loaded the previous one.
import type { NodeTls, StoreGroup } from '../../admin/tls-status.ts'
import type { CertificateSummary } from '../../base/tls-settings.ts'

export type CaStep = 'trust' | 'issue' | 'finish'

/** The last step that was written. `finish` is also the state before any change. */
export function lastStepOf({
  signer,
  trusted,
  next,
}: {
  readonly signer: string
  readonly trusted: readonly string[]
  readonly next: string | null
}): CaStep {
  if (next !== null && next !== signer) return 'trust'
  return trusted.some((it) => it !== signer) ? 'issue' : 'finish'
}

export const stepAfter: Readonly<Record<CaStep, CaStep>> = { trust: 'issue', issue: 'finish', finish: 'trust' }

const tests: Readonly<Record<CaStep, { isLoaded(store: StoreGroup, ca: CertificateSummary): boolean; readonly lack: string }>> = {
  trust: { isLoaded: ({ trusted }, ca) => trusted.some((it) => it.fingerprint === ca.fingerprint), lack: 'does not trust the new CA' },
  issue: {
    isLoaded: ({ certificates }, ca) => certificates.every((it) => it.issuer === ca.subject),
    lack: 'has no certificate from the new CA',
  },
  finish: { isLoaded: ({ trusted }, ca) => trusted.every((it) => it.fingerprint === ca.fingerprint), lack: 'still trusts another CA' },
}

/** One sentence for each node that is not known to have loaded `step`. */
export function stepObstacles(step: CaStep, nodes: readonly NodeTls[], newCa: CertificateSummary): string[] {
  return nodes.flatMap(({ id, state, stores, problems }) => {
    if (state === 'unknown') return [`Node ${id} runs a release that does not report its certificates.`]
    if (state === 'unreachable' || state === 'refused') return [`Node ${id} (${state}): ${problems[0]?.replace(/\.$/, '') ?? ''}.`]
    // The other stores hold a public certificate, or belong to a mirror link.
    const own = stores.filter((it) => it.certificates.some(({ subject }) => subject.startsWith('CN=node-')))
    return own.length > 0 && own.every((it) => tests[step].isLoaded(it, newCa)) ? [] : [`Node ${id} ${tests[step].lack}.`]
  })
}
