// The objects that stand in decoded JSON where there is no single value to show.
import { messageOf } from '../base/log-text.ts'

/** For a field whose extent is known but whose value cannot be shown. */
export function unreadable(error: unknown, bytes: Uint8Array): Record<string, string> {
  return { '@problem': messageOf(error), '@base64': Buffer.from(bytes).toString('base64') }
}

/** If the possible readings of a payload differ, returns all of them, because a guess could be wrong. */
export function oneOrAll(readings: readonly { readonly name: string; readonly json: string }[]): string {
  const [first] = readings
  if (first !== undefined && readings.every((it) => it.json === first.json)) return first.json
  return `{"@ambiguous":{${readings.map((it) => `${JSON.stringify(it.name)}:${it.json}`).join(',')}}}`
}
