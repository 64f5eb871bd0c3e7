const namesListedMax = 5

/** `a, b, c, d, e and 7 more`. */
export function abbreviated(names: readonly string[]): string {
  const more = names.length - namesListedMax
  return names.slice(0, namesListedMax).join(', ') + (more > 0 ? ` and ${more} more` : '')
}
