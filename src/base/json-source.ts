// Finds values in JSON text without converting them. JSON.parse rounds large numbers, reorders numeric names and drops repeated ones.

/** The index after the string that opens at `start`, or -1 if it is not closed. */
export function jsonStringEnd(text: string, start: number): number {
  for (let at = text.indexOf('"', start + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let backslashes = 0
    while (text[at - 1 - backslashes] === '\\') backslashes += 1
    if (backslashes % 2 === 0) return at + 1
  }
  return -1
}

export function isJsonSpace(char: string): boolean {
  return char === ' ' || char === '\n' || char === '\r' || char === '\t'
}

/** The texts of the items of a valid array, or of the alternating names and values of a valid object, without space between tokens. */
export function jsonChildren(text: string): string[] {
  const children: string[] = []
  let child = ''
  let from = 0
  let depth = 0
  for (let at = 0; at < text.length; at += 1) {
    const char = text.charAt(at)
    let isBoundary = false
    if (char === '"') at = Math.max(at, jsonStringEnd(text, at) - 1)
    else if (char === ',' || char === ':') isBoundary = depth === 1
    else if (char === '{' || char === '[') isBoundary = ++depth === 1
    else if (char === '}' || char === ']') isBoundary = --depth === 0
    if (!isBoundary && !isJsonSpace(char)) continue
    child += text.slice(from, at)
    from = at + 1
    if (isBoundary && child !== '') {
      children.push(child)
      child = ''
    }
  }
  return children
}
