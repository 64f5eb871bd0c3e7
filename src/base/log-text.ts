const quotedCharactersMax = 200

/** Text from a client, for a log line. Quoting keeps it from imitating other lines, and long text is shortened. */
export function quoted(text: string): string {
  return JSON.stringify(truncated(text, quotedCharactersMax))
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

export function truncated(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax)}…` : text
}

/** Shows invisible characters as escapes, so that a message stays on one line and cannot control the terminal. */
export function printable(text: string): string {
  return text.replace(/\p{Cc}|\p{Cf}|(?! )\p{Z}/gu, (it) => `\\u${codePointHex(it)}`)
}

/** At least four digits, as in U+00A0. */
export function codePointHex(character: string): string {
  return (character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')
}
