// Compares the certificates that the nodes have loaded with those in the cluster's directory.
import { join } from 'node:path'
import type { NodeTls } from '../../admin/tls-status.ts'
import type { CertificateSummary } from '../../base/tls-settings.ts'
import { pathExists } from '../../node/system/files.ts'
import { summaryOf } from '../../node/tls/certificate-summary.ts'
import { readCertificates } from './authority.ts'
import { type ClusterDescription, folderNameOf } from './description.ts'
import type { ClusterTls } from './host-folder.ts'

/** Marks each node that has not loaded the certificates of its folder. Stores that the user has replaced with others are not compared. */
export function withFolderStates(nodes: readonly NodeTls[], directory: string, description: ClusterDescription, remedy: string): NodeTls[] {
  return nodes.map((node) => {
    const host = description.nodes.find((it) => it.id === node.id)?.host
    if (host === undefined) return node
    const loaded = node.stores.flatMap((it) => it.certificates)
    const missing = ['node.pem', 'public.pem']
      .map((name) => join(directory, folderNameOf(host), name))
      .filter((path) => {
        const [issued] = pathExists(path) ? readCertificates(path).map(summaryOf) : []
        return loaded.some((it) => it.subject === issued?.subject && it.fingerprint !== issued.fingerprint)
      })
    if (missing.length === 0) return node
    const problem = `The node has not loaded ${missing.join(' and ')}. ${remedy}`
    return { ...node, state: node.state === 'ok' ? 'not-installed' : node.state, problems: [...node.problems, problem] }
  })
}

/** Evidence that the cluster was changed from another copy of the directory, or null. Pure. */
export function oldCopyEvidence(nodes: readonly NodeTls[], description: ClusterDescription, { trusted }: ClusterTls): string | null {
  const known = trusted.map(summaryOf)
  const isOwn = ({ subject }: CertificateSummary): boolean => subject.includes(`,OU=${description.clusterId},`)
  // An unknown CA that ends earlier is one that this directory has withdrawn.
  const isNewer = (ca: CertificateSummary): boolean => known.every((it) => it.fingerprint !== ca.fingerprint && it.expiresAt < ca.expiresAt)
  const members = [...description.nodes, ...(description.removedNodes ?? [])]
  for (const { id, stores } of nodes) {
    if (stores.some((it) => it.trusted.some((ca) => isOwn(ca) && isNewer(ca)))) return `Node ${id} trusts a newer CA.`
    if (stores.some((it) => known.filter(isOwn).findIndex((ca) => it.trusted.some((one) => one.fingerprint === ca.fingerprint)) > 0))
      return `Node ${id} no longer trusts the older CA of node-ca.pem.`
    if (!members.some((it) => it.id === id) && stores.some((it) => it.certificates.some(isOwn)))
      return `Node ${id} is in the cluster, but not in cluster.json.`
  }
  return null
}
