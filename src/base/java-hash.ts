const multiplier = 31

/** java.lang.String.hashCode, over UTF-16 code units. */
export function javaHashCode(text: string): number {
  let hash = 0
  for (let i = 0; i < text.length; i += 1) hash = (Math.imul(hash, multiplier) + text.charCodeAt(i)) | 0
  return hash
}
