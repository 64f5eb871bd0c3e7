const nameLengthMax = 200

/** The candidate that `name` is probably a misspelling of. */
export function closestName(name: string, candidates: Iterable<string>): string | undefined {
  const farthest = Math.max(2, Math.floor(name.length / 6))
  let best: string | undefined
  let bestDistance = farthest + 1
  for (const known of candidates) {
    if (Math.abs(known.length - name.length) >= bestDistance) continue
    const distance = editDistance(name, known)
    if (distance < bestDistance) {
      best = known
      bestDistance = distance
    }
  }
  return best
}

/** A sentence to append to the message about an unknown name, or nothing if no candidate is close. */
export function suggestion(name: string, candidates: Iterable<string>): string {
  const close = closestName(name, candidates)
  return close === undefined ? '' : ` Did you mean ${JSON.stringify(close)}?`
}

/** Levenshtein distance, computed row by row. */
function editDistance(a: string, b: string): number {
  if (a.length > nameLengthMax) return a.length
  let previous = Array.from({ length: b.length + 1 }, (_, i) => i)
  for (let i = 1; i <= a.length; i += 1) {
    const row = [i]
    for (let j = 1; j <= b.length; j += 1) {
      const change = (previous[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1)
      row.push(Math.min(change, (previous[j] ?? 0) + 1, (row[j - 1] ?? 0) + 1))
    }
    previous = row
  }
  return previous[b.length] ?? 0
}
