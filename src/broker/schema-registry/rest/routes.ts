import { version as release } from '../../../base/version.ts'
import { schemaTypes, versionJson } from '../../../coordinators/schemas/records.ts'
import { RestError } from '../rest-error.ts'
import { type Call, paged } from './call.ts'
import { deleteSubject, deleteVersion } from './deletion.ts'
import * as reading from './reading.ts'
import { register } from './registration.ts'
import { deleteConfig, deleteMode, getConfig, getMode, setConfig, setMode } from './settings.ts'

/** A string is the body itself. Anything else is sent as JSON. */
type Result = string | number | object
type Handle = (call: Call, ...params: string[]) => Result | Promise<Result>

/** Each `*` is one parameter. */
const routes: Readonly<Record<string, Readonly<Record<string, Handle>>>> = {
  '': { GET: () => ({}) },
  '/contexts': { GET: () => ['.'] },
  '/v1/metadata/id': {
    GET: ({ clusterId }) => ({
      id: '',
      scope: { path: [], clusters: { 'kafka-cluster': clusterId, 'schema-registry-cluster': 'schema-registry' } },
    }),
  },
  '/v1/metadata/version': { GET: () => ({ version: release, commitId: 'unknown' }) },
  '/schemas': { GET: reading.listSchemas },
  '/schemas/types': { GET: () => schemaTypes },
  '/schemas/guids/*': { GET: (call, guid) => reading.describeId(call, guid.toLowerCase()) },
  '/schemas/guids/*/ids': { GET: (call, guid) => reading.idsWithGuid(call, guid.toLowerCase()) },
  '/schemas/ids/*': { GET: (call, id) => reading.describeId(call, parseId(id)) },
  '/schemas/ids/*/schema': { GET: async (call, id) => (await reading.schemaWithId(call, parseId(id))).schema },
  '/schemas/ids/*/versions': { GET: async (call, id) => paged(call, await reading.versionsWithId(call, parseId(id))) },
  '/schemas/ids/*/subjects': {
    GET: async (call, id) => paged(call, [...new Set((await reading.versionsWithId(call, parseId(id))).map((it) => it.subject))]),
  },
  '/subjects': { GET: reading.listSubjects },
  '/subjects/*': { POST: reading.lookUp, DELETE: deleteSubject },
  '/subjects/*/versions': { GET: reading.listVersions, POST: register },
  '/subjects/*/versions/*': {
    GET: async (call, subject, version) => versionJson(await reading.subjectVersion(call, subject, version)),
    DELETE: deleteVersion,
  },
  '/subjects/*/versions/*/schema': { GET: async (call, subject, version) => (await reading.subjectVersion(call, subject, version)).schema },
  '/subjects/*/versions/*/referencedby': { GET: reading.referencedBy },
  '/compatibility/subjects/*/versions': { POST: reading.checkCompatibility },
  '/compatibility/subjects/*/versions/*': { POST: reading.checkCompatibility },
  '/config': { GET: getConfig, PUT: setConfig, DELETE: deleteConfig },
  '/config/*': { GET: getConfig, PUT: setConfig, DELETE: deleteConfig },
  '/mode': { GET: getMode, PUT: setMode, DELETE: deleteMode },
  '/mode/*': { GET: getMode, PUT: setMode, DELETE: deleteMode },
}

const matchers = Object.entries(routes).map(([path, methods]) => ({
  // A base URL with a final slash doubles the first one.
  pattern: new RegExp(`^/?${path.replaceAll('*', '([^/]+)')}/?$`),
  methods: new Map(Object.entries(methods)),
}))

/** Returns the response's body. `path` has no query. Rejects with RestError or SchemaError. */
export async function dispatch(call: Call, method: string, path: string): Promise<string> {
  for (const { pattern, methods } of matchers) {
    const match = pattern.exec(path)
    if (match === null) continue
    const handle = methods.get(method === 'HEAD' ? 'GET' : method)
    if (handle === undefined) throw new RestError('methodNotAllowed', `Use ${[...methods.keys()].join(' or ')}.`)
    const result = await handle(call, ...match.slice(1).map(decodeParam))
    return typeof result === 'string' ? result : JSON.stringify(result)
  }
  throw new RestError('routeNotFound', 'The schema registry has no such route.')
}

function decodeParam(text: string): string {
  try {
    // A subject may name the default context.
    return decodeURIComponent(text).replace(/^:\.:(?=.)/, '')
  } catch {
    throw new RestError('badRequest', 'The path has an invalid percent-encoding.')
  }
}

function parseId(text: string): number {
  if (!/^-?\d{1,10}$/.test(text)) throw new RestError('schemaNotFound', 'A schema id is a whole number.')
  return Number(text)
}
