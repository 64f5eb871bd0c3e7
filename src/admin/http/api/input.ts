// Reads and validates the path parameters, query and body of a request.
import * as v from 'valibot'
import { Refusal } from '../../../client/arguments/values.ts'
import type { HttpContext } from './context.ts'
import { ApiError } from './errors.ts'
import { readBody } from './read-body.ts'

export const bodyBytesMaxDefault = 1024 * 1024
/** Validation errors quote the rejected value, which can be as long as the body. */
const messageLengthMax = 300

export type Fields = v.GenericSchema & { readonly entries: v.ObjectEntries }

export function parse<S extends v.GenericSchema>(schema: S, value: unknown, part: string): v.InferOutput<S> {
  const result = v.safeParse(schema, value, { abortEarly: true })
  if (result.success) return result.output
  const [issue] = result.issues
  const path = v.getDotPath(issue)
  if (issue.type === 'strict_object' && issue.expected === 'never')
    throw new ApiError(400, 'INVALID_REQUEST', `Unknown field '${path?.slice(0, messageLengthMax)}' in the ${part}.`)
  const problem = path !== null && issue.input === undefined ? 'A value is required' : issue.message.replace(/\.$/, '')
  const message = `Invalid ${path === null ? part : `'${path}' in the ${part}`}. ${problem}`
  throw new ApiError(400, 'INVALID_REQUEST', `${message.slice(0, messageLengthMax)}.`)
}

/** Unwraps the result of a reader of `admin/arguments`. */
export function accepted<T>(field: string, result: T | Refusal): T {
  if (result instanceof Refusal) throw new ApiError(400, 'INVALID_REQUEST', `Invalid '${field}' in the body. ${result.message}`)
  return result
}

/** Unknown parameters are errors, because a misspelled `dryRun` would otherwise apply the change. */
export function queryOf(http: HttpContext, fields: v.ObjectEntries): Record<string, unknown> {
  const entries = Object.entries(http.req.queries()).map(([name, values = []]) => {
    const field = Object.hasOwn(fields, name) ? fields[name] : undefined
    if (field === undefined) {
      const known = Object.keys(fields).join(', ') || 'none'
      throw new ApiError(400, 'INVALID_REQUEST', `Unknown query parameter '${name}'. This route takes: ${known}.`)
    }
    return [name, isList(field) || values.length > 1 ? values : values[0]] as const
  })
  return Object.fromEntries(entries)
}

function isList(schema: object): boolean {
  if ('wrapped' in schema && typeof schema.wrapped === 'object' && schema.wrapped !== null) return isList(schema.wrapped)
  return 'type' in schema && schema.type === 'array'
}

/** Undefined for an empty body. */
export async function bodyOf(http: HttpContext, bytesMax: number): Promise<unknown> {
  const isTooLarge = Number(http.req.header('Content-Length')) > bytesMax
  const bytes = isTooLarge ? null : await readBody(http.env.incoming.iterator({ destroyOnReturn: false }), bytesMax)
  if (bytes === null) throw new ApiError(413, 'REQUEST_TOO_LARGE', `The body is larger than ${bytesMax} bytes.`)
  if (bytes.length === 0) return undefined
  try {
    return JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes))
  } catch {
    throw new ApiError(400, 'INVALID_REQUEST', 'The body is not valid JSON.')
  }
}
