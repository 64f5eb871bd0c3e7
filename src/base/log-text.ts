const quotedCharactersMax = 200

/** Text from a client, for a log line. Quoting keeps it from imitating other lines, and long text is shortened. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > quotedCharactersMax ? `${text.slice(0, quotedCharactersMax)}…` : text)
}
