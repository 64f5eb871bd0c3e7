/** A formatted value, or a dash if the value is unknown. */
export function known<T>(value: T | null, format: (value: T) => string) {
  if (value !== null) return format(value)
  return (
    <span class="muted" title="Unknown">
      –
    </span>
  )
}

/** Null if any value is unknown. */
export function totalOf(values: readonly (number | null)[]): number | null {
  return values.reduce((sum, it) => (sum === null || it === null ? null : sum + it), 0)
}
