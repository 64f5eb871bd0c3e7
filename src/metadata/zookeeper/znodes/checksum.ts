// Checksums that reveal writes by other programs. They are no defense against a forger.

const fnvOffsetBasis = 0x811c_9dc5
const fnvPrime = 0x0100_0193

/** 32-bit FNV-1a over UTF-16 code units, which needs no encoding. `seed` continues an earlier hash. */
export function hashOf(text: string, seed = fnvOffsetBasis): number {
  let hash = seed
  for (let at = 0; at < text.length; at += 1) hash = Math.imul(hash ^ text.charCodeAt(at), fnvPrime)
  return hash >>> 0
}

const checksumKey = ',"checksum":'

/** Adds a checksum as the last member of a non-empty JSON object. */
export function withChecksum(json: string): string {
  return `${json.slice(0, -1)}${checksumKey}${hashOf(json)}}`
}

/** The argument of `withChecksum`. Undefined if the text has no checksum or was changed. */
export function verified(text: string | undefined): string | undefined {
  const at = text?.lastIndexOf(checksumKey) ?? -1
  if (text === undefined || at < 0) return undefined
  const json = `${text.slice(0, at)}}`
  return withChecksum(json) === text ? json : undefined
}
