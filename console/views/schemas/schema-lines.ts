import type { SubjectSchema } from '../../../src/admin/http/api/subjects.ts'
import { indentedText, isJson } from '../messages/decode.ts'

/** A JSON schema is laid out with one simple field on each line, so that a difference names the field and ignores the original layout. */
export function schemaLines({ schema }: Pick<SubjectSchema, 'schema'>): string[] {
  if (!isJson({ encoding: 'utf8', data: schema, isTruncated: false })) return schema.trimEnd().split(/\r?\n/)
  const lines: string[] = []
  // The first lines of the open containers that have no object inside so far.
  let flat: number[] = []
  for (const line of indentedText(schema).split('\n')) {
    const at = lines.push(line) - 1
    if (line.endsWith('{')) flat = [at]
    else if (line.endsWith('[')) flat.push(at)
    else if (/^ *[}\]]/.test(line)) {
      const start = flat.pop() ?? 0
      if (start > 0)
        lines.push(
          lines
            .splice(start)
            .map((it, index) => (index === 0 ? it : it.trim()))
            .join(' '),
        )
    }
  }
  return lines
}
