export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

export function truncated(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax)}…` : text
}
