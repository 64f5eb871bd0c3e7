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
