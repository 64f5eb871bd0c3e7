// The only reader of brokers' error messages. The protocol gives several refusals one error code, and only their text differs.
// Released clients read the same sentences, so the broker must keep them.
import type { ErrorName } from '../../protocol/errors.ts'

export type RefusalReason =
  | 'unknown-config'
  /** The controller knows the key, but a broker does not. */
  | 'config-needs-upgrade'
  /** The group exists, and the coordinator cannot convert it to the consumer protocol. */
  | 'classic-group'
  /** The group does not exist. A group of another type has the same error code. */
  | 'missing-group'
  | 'renewal-disabled'

export interface Refusal {
  readonly reason: RefusalReason | undefined
  /** The configuration keys that the refusal names. Without a reason, these are all its words that have the form of a key. */
  readonly configKeys: readonly string[]
}

/** The first match decides. A group captures the refused key. */
const sentences: readonly (readonly [ErrorName, RegExp, RefusalReason])[] = [
  ['INVALID_CONFIG', /Unknown \w+ config name: (\S*\w)/, 'unknown-config'],
  ['INVALID_CONFIG', /Cannot set (\S+): /, 'config-needs-upgrade'],
  ['GROUP_ID_NOT_FOUND', /upgrade classic group/, 'classic-group'],
  ['GROUP_ID_NOT_FOUND', /(?: not found|does not exist)\.?$/, 'missing-group'],
  ['INVALID_RECORD_STATE', /renew/i, 'renewal-disabled'],
]

export function parseRefusal(code: ErrorName, message: string): Refusal {
  for (const [name, pattern, reason] of sentences) {
    const match = name === code ? pattern.exec(message) : null
    if (match !== null) return { reason, configKeys: match.slice(1) }
  }
  const mayNameKeys = code === 'INVALID_CONFIG' || code === 'POLICY_VIOLATION'
  return { reason: undefined, configKeys: mayNameKeys ? (message.match(/\b\w+(?:\.\w+)+/g) ?? []) : [] }
}
