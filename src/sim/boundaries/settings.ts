import type { ConfigKey } from '../../config/config-key.ts'
import { validateValue } from '../../config/values.ts'

/** The ends of int16, int32, the safe integers and int64, with their neighbours. */
export const integerBoundaries: readonly bigint[] = [
  ...[-2n, -1n, 0n, 1n, 2n],
  ...[15n, 31n, 53n, 63n].flatMap((bits) => [-(2n ** bits), 2n ** bits - 1n, 2n ** bits, 2n ** bits + 1n]),
]

const doubleBoundaries = ['-1', '0', '4.9E-324', '0.01', '0.5', '1', '2', '1.7976931348623157E308', '1E999']

/** The lowest and highest valid value of an integer setting; null for other types. */
export function integerRange({ type, validator }: ConfigKey): { readonly min: bigint; readonly max: bigint } | null {
  if (type !== 'short' && type !== 'int' && type !== 'long') return null
  const limit = 2n ** { short: 15n, int: 31n, long: 63n }[type]
  const range = validator?.kind === 'range' ? validator : undefined
  return { min: BigInt(range?.min ?? -limit), max: BigInt(range?.max ?? limit - 1n) }
}

/** The boundary values that the key's own validator accepts. Empty for free text. */
export function boundaryValues(key: ConfigKey): readonly string[] {
  return [...new Set(candidates(key))].filter((value) => validateValue(key, value) === null)
}

function candidates(key: ConfigKey): readonly string[] {
  const range = integerRange(key)
  if (range !== null) return [...integerBoundaries, range.min, range.min + 1n, range.max - 1n, range.max].map(String)
  if (key.type === 'double') return doubleBoundaries
  if (key.type === 'boolean') return ['true', 'false']
  if (key.validator?.kind === 'oneOf') return key.validator.values
  return key.validator?.kind === 'listOf' ? ['', ...key.validator.values, key.validator.values.join(',')] : []
}
