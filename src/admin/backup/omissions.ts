// Separates the omissions that need attention from those that every backup of a cluster has.

/** Manifests store only the text. A part that the cluster refused to list has a full stop instead of the colon. */
const neverCopied = [
  /^(Mirror links|Client metrics subscriptions|Delegation tokens|The settings of broker \d+ alone) are not in the backup: /,
  /^These cluster-wide settings are not in the backup, because the cluster hides their values: /,
]

/** False for the settings that no backup can hold. */
export function isUnexpected(omission: string): boolean {
  return !neverCopied.some((it) => it.test(omission))
}
