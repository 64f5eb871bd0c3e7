// The routes under /config and /mode. A null subject stands for the whole registry.
import * as v from 'valibot'
import { absentIfNull, compatibilityLevels, type Config, modes } from '../../../coordinators/schemas/records.ts'
import { RestError } from '../rest-error.ts'
import { type Call, hasFlag, live, parseBody, requireChangeable, requireValidSubject, subjectNotFound } from './call.ts'
import { requireRight } from './rights.ts'

const configChange = v.objectWithRest(
  {
    compatibility: absentIfNull(v.pipe(v.string(), v.toUpperCase(), v.picklist(compatibilityLevels))),
    normalize: absentIfNull(v.boolean()),
    validateNewSchemas: absentIfNull(v.boolean()),
  },
  v.union([v.null(), v.literal(false), v.literal('')], 'Only "compatibility", "normalize" and "validateNewSchemas" are supported.'),
)
const modeChange = v.object({ mode: v.pipe(v.string(), v.toUpperCase(), v.picklist(modes)) })

function requireAlter(call: Call, subject: string | null): void {
  if (subject !== null) requireValidSubject(subject)
  requireRight(call, 'ALTER_CONFIGS', subject)
}

export async function getConfig(call: Call, subject: string | null = null): Promise<Config> {
  if (subject !== null) requireRight(call, 'DESCRIBE', subject)
  const state = await call.store.read()
  if (subject !== null && state.ownConfig(subject) === undefined && !hasFlag(call, 'defaultToGlobal'))
    throw new RestError('configNotFound', `Subject '${subject}' has no compatibility level of its own.`)
  return state.config(subject)
}

export function setConfig(call: Call, subject: string | null = null): Promise<object> {
  requireAlter(call, subject)
  const { compatibility, normalize, validateNewSchemas } = parseBody(call, configChange, 'invalidConfig')
  return call.write((state) => {
    requireChangeable(state, subject)
    const before = state.ownConfig(subject)
    const value = {
      compatibilityLevel: compatibility ?? before?.compatibilityLevel,
      normalize: normalize ?? before?.normalize,
      validateNewSchemas: validateNewSchemas ?? before?.validateNewSchemas,
    }
    return { records: [{ keytype: 'CONFIG', subject, value }], result: { compatibility, normalize, validateNewSchemas } }
  })
}

export function deleteConfig(call: Call, subject: string | null = null): Promise<Config> {
  requireAlter(call, subject)
  return call.write((state) => {
    requireChangeable(state, subject)
    if (subject !== null && state.ownConfig(subject) === undefined) throw subjectNotFound(subject)
    return { records: [{ keytype: 'CONFIG', subject, value: null }], result: state.config(subject) }
  })
}

export async function getMode(call: Call, subject: string | null = null): Promise<object> {
  if (subject !== null) requireRight(call, 'DESCRIBE', subject)
  const state = await call.store.read()
  const mode = subject === null || hasFlag(call, 'defaultToGlobal') ? state.mode(subject) : state.ownMode(subject)
  if (mode === undefined) throw new RestError('modeNotFound', `Subject '${subject}' has no mode of its own.`)
  return { mode }
}

export function setMode(call: Call, subject: string | null = null): Promise<object> {
  requireAlter(call, subject)
  const value = parseBody(call, modeChange, 'invalidMode')
  return call.write((state) => {
    const startsImport = value.mode === 'IMPORT' && state.mode(subject) !== 'IMPORT' && !hasFlag(call, 'force')
    if (startsImport && (subject === null ? state.subjects() : [subject]).some((it) => live(state.versionsOf(it)).length > 0))
      throw new RestError('notPermitted', 'Cannot enter import mode, because schemas exist. Add force=true to import beside them.')
    return { records: [{ keytype: 'MODE', subject, value }], result: value }
  })
}

export function deleteMode(call: Call, subject: string | null = null): Promise<object> {
  requireAlter(call, subject)
  return call.write((state) => {
    const mode = state.ownMode(subject)
    if (subject !== null && mode === undefined) throw subjectNotFound(subject)
    return { records: [{ keytype: 'MODE', subject, value: null }], result: { mode: mode ?? state.mode(null) } }
  })
}
