/** Null unless `text` is a JSON object. */
export function jsonObjectOf(text: string): Readonly<Record<string, unknown>> | null {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' && value !== null && !Array.isArray(value) ? { ...value } : null
  } catch {
    return null
  }
}

/** JSON that parses to the same value, and also escapes the control and format characters that `JSON.stringify` leaves. */
export function jsonText(value: unknown, indent = 0): string {
  return escapedJson(JSON.stringify(value, null, indent))
}

/** The escapes of `jsonText`, for text that is already JSON. */
export function escapedJson(json: string): string {
  const escapeUnit = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  return json.replace(/[\u007f-\u009f\u2028\u2029\p{Cf}]/gu, (it) => it.split('').map(escapeUnit).join(''))
}
