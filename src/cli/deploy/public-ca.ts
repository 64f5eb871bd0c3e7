// Finds the existing CA that signs the certificates that clients see. Its files stay outside the cluster's directory, and may move.
import { usageProblem } from '../../node/exit-codes.ts'
import { pathExists } from '../../node/system/files.ts'
import { leadsTo } from '../../node/tls/certificates.ts'
import { type Authority, caFilesOf, readAuthority, readCertificates } from './authority.ts'
import type { CaFlags } from './certificate-options.ts'
import type { ClusterDescription } from './description.ts'

type CaFiles = ClusterDescription['publicCa']

/**
 * `trustPath` has the CAs that clients trust. Commands that issue certificates pass their `flags`. For the others, missing files are an error
 * only when the key is used. @throws StartProblem
 */
export function readPublicCa(stored: CaFiles, trustPath: string, flags?: CaFlags): { files: CaFiles; authority: Authority | null } {
  const files = caFilesOf(flags ?? {}, stored)
  if (files === null) return { files, authority: null }
  if (stored === null) throw usageProblem('This cluster was created without --ca-cert, so it uses no existing CA. Leave out that option.')
  const missing = Object.values(files).find((it) => it !== null && !pathExists(it))
  if (missing !== undefined) {
    const problem = usageProblem(
      `The CA's file ${missing} is missing. Pass its path to "tls renew" or "node join" with --ca-cert, --ca-key or --ca-key-password-file.`,
    )
    const [own, ...issuers] = readCertificates(trustPath)
    if (flags !== undefined || own === undefined) throw problem
    const authority: Authority = {
      chain: [own, ...issuers],
      get key(): never {
        throw problem
      },
    }
    return { files, authority }
  }
  const authority = readAuthority(files.certificate, files.key, files.passwordFile)
  if (flags?.caCert !== undefined && flags.newRoot !== true && !leadsTo(authority.chain, readCertificates(trustPath)))
    throw usageProblem(
      `${flags.caCert} does not lead to a CA in ${trustPath}, so clients would refuse its certificates. Once they trust it, pass --new-root to "tls renew".`,
    )
  return { files, authority }
}
