// The OpenAPI 3.1 document, generated from the declarations of the routes.
import { type JsonSchema, toJsonSchema } from '@valibot/to-json-schema'
import * as v from 'valibot'
import { type ConsoleNode, perNode } from './context.ts'
import { errorBody } from './errors.ts'
import { apiPrefix, dryRunParam, route, type Route } from './route.ts'

export function openApiRoute(routes: (node: ConsoleNode) => readonly Route[]): Route {
  const documentOf = perNode((node) => openApiDocument(routes(node)))
  return route({
    id: 'getOpenApi',
    method: 'GET',
    path: '/openapi.json',
    summary: 'Describe this API',
    response: v.record(v.string(), v.unknown()),
    handle: ({ node }) => documentOf(node),
  })
}

function openApiDocument(routes: readonly Route[]): Record<string, unknown> {
  const paths: Record<string, Record<string, unknown>> = {}
  for (const it of routes) (paths[it.path] ??= {})[it.method.toLowerCase()] = operationOf(it)
  return {
    openapi: '3.1.0',
    info: { title: 'Odradek HTTP API', version: '1', license: { name: 'Apache-2.0', identifier: 'Apache-2.0' } },
    servers: [{ url: apiPrefix }],
    paths,
    // A cluster without SASL needs no credentials.
    security: [{}, { password: [] }, { token: [] }],
    components: {
      schemas: { Error: schemaOf(errorBody) },
      securitySchemes: { password: { type: 'http', scheme: 'basic' }, token: { type: 'http', scheme: 'bearer' } },
    },
  }
}

function operationOf(declared: Route): object {
  const { id, path, summary, params, query, body, impact, statuses = {} } = declared
  const dryRun = v.pipe(dryRunParam, v.description('Changes nothing, and returns the impact and the equivalent command.'))
  const success = successOf(declared)
  return {
    operationId: id,
    summary,
    tags: [path.split('/')[1]],
    parameters: [...parametersOf(params?.entries, 'path'), ...parametersOf({ ...query?.entries, ...(impact && { dryRun }) }, 'query')],
    ...(body && { requestBody: { required: !v.is(body, undefined), content: jsonContent(schemaOf(body, 'input')) } }),
    responses: {
      200: success,
      ...Object.fromEntries(Object.entries(statuses).map(([status, description]) => [status, { ...success, description }])),
      default: { description: 'An error.', content: jsonContent({ $ref: '#/components/schemas/Error' }) },
    },
  }
}

function successOf({ response = v.unknown(), impact, events }: Route): object {
  if (events !== undefined) {
    const all = Object.entries({ ...events, failure: errorBody })
    const oneOf = all.map(([name, data]) => schemaOf(v.object({ event: v.literal(name), data })))
    return { description: 'Server-sent events. The data of each event is JSON.', content: { 'text/event-stream': { schema: { oneOf } } } }
  }
  if (impact === undefined) return { description: 'The result.', content: jsonContent(schemaOf(response)) }
  const anyOf = [
    { title: `Result`, ...schemaOf(response) },
    { title: `Impact`, ...schemaOf(impact) },
  ]
  return { description: 'The result, or the impact if dryRun is true.', content: jsonContent({ anyOf }) }
}

function parametersOf(fields: v.ObjectEntries = {}, location: 'path' | 'query'): object[] {
  return Object.entries(fields).map(([name, field]) => {
    const { description, ...schema } = schemaOf(field)
    return { name, in: location, required: !v.is(field, undefined), description, schema }
  })
}

function jsonContent(schema: object): object {
  return { 'application/json': { schema } }
}

/** Checks that JSON Schema cannot express, such as functions, are left out. */
function schemaOf(schema: v.GenericSchema, typeMode: 'input' | 'output' = 'output'): JsonSchema {
  const { $schema: _, ...converted } = toJsonSchema(schema, { target: 'draft-2020-12', typeMode, errorMode: 'ignore' })
  return converted
}
