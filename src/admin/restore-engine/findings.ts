// The results of a plan's checks. Both restores report them alike, and write nothing while one of them is a refusal.
import { AdminError } from '../../network/client/admin-error.ts'

export interface Finding {
  readonly kind:
    'disk-space' | 'active-groups' | 'retention' | 'ignored-settings' | 'local-state' | 'remote-store' | 'node-rights' | 'damage'
  readonly isRefusal: boolean
  readonly cause: string
  readonly remedy: string
}

export function findingText({ cause, remedy }: Finding): string {
  return `${cause} ${remedy}`
}

export function checkNoRefusal(findings: readonly Finding[]): void {
  const refusals = findings.filter((it) => it.isRefusal)
  if (refusals.length > 0) throw new AdminError('POLICY_VIOLATION', `Nothing was restored. ${refusals.map(findingText).join(' ')}`)
}

/** A check that lacks a right or a broker must not prevent the restore. */
export async function warnIfUnchecked(kind: Finding['kind'], subject: string, check: Promise<Finding[]>): Promise<Finding[]> {
  try {
    return await check
  } catch (error) {
    if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
    return [{ kind, isRefusal: false, cause: `Cannot check ${subject}. ${error.message}`, remedy: 'Check that before you continue.' }]
  }
}
