// The subjects of the schema registry, and their versions.
import * as v from 'valibot'
import { selectPartitions } from '../../../client/records/positions.ts'
import { matching, pageOf } from '../../paging.ts'
import { schemaTypes } from '../../../client/records/decoded-record.ts'
import type { RegistryClient } from '../../../client/registry/registry-client.ts'
import { RegistryError } from '../../../client/registry/registry-error.ts'
import { qualifiedReferences, withoutContext } from '../../../client/registry/subjects.ts'
import type { RequestContext } from './context.ts'
import { ApiError } from './errors.ts'
import { externalUrls, withRegistry } from './registry-access.ts'
import { described, integerParam, pageParams, protocolText, route, type Route, type Shape } from './route.ts'

const lookupsAtOnce = 4

const subjectParams = v.object({ subject: protocolText })
const versionSummary = v.object({ version: v.number(), id: v.number(), type: v.picklist(schemaTypes) })

const subjectList = v.object({
  registry: v.nullable(v.picklist(['built-in', 'external'])),
  subjects: v.array(v.object({ subject: v.string(), latest: described(v.nullable(versionSummary), 'Null if it cannot be read.') })),
  total: v.number(),
})
export type SubjectList = Shape<typeof subjectList>

const subjectDetails = v.object({
  versions: v.array(v.number()),
  compatibility: described(v.nullable(v.string()), 'The level in effect. Null if it cannot be read.'),
  topic: described(v.nullable(v.string()), 'For TOPIC-key and TOPIC-value, if the topic exists.'),
})
export type Subject = Shape<typeof subjectDetails>

const subjectSchema = v.object({
  ...versionSummary.entries,
  schema: v.string(),
  references: v.array(v.object({ name: v.string(), subject: v.string(), version: v.number() })),
})
export type SubjectSchema = Shape<typeof subjectSchema>

function topicOf(subject: string): string | undefined {
  return /^([\w.-]+)-(?:key|value)$/.exec(withoutContext(subject))?.[1]
}

function visibleTopicOf({ broker, caller }: RequestContext, subject: string): string | null {
  const topic = topicOf(subject)
  const exists = topic !== undefined && broker.metadata.image.topics.byName(topic) !== undefined
  return exists && caller.may('DESCRIBE', 'Topic', topic) ? topic : null
}

async function withSubject<T>(context: RequestContext, subject: string, work: (client: RegistryClient) => Promise<T>): Promise<T> {
  if (externalUrls(context.node) !== undefined) {
    const topic = topicOf(subject)
    if (topic === undefined)
      throw new ApiError(403, 'ACCESS_DENIED', 'With an external registry, the console shows only the subjects TOPIC-key and TOPIC-value.')
    await selectPartitions(context.admin, topic)
  }
  return withRegistry(context, ({ client }) => work(client))
}

/** One missing detail does not fail a page, but an outage does. */
function nullIfUnreadable(error: unknown): null {
  if (error instanceof RegistryError && error.kind !== 'unavailable') return null
  throw error
}

async function summarize(client: RegistryClient, subject: string): Promise<SubjectList['subjects'][number]> {
  const found = await client.version(subject).catch(nullIfUnreadable)
  return { subject, latest: found && { version: found.version, id: found.id, type: found.schemaType } }
}

export const subjectRoutes: readonly Route[] = [
  route({
    id: 'listSubjects',
    method: 'GET',
    path: '/subjects',
    summary: 'List the subjects of the schema registry that the caller may see',
    query: v.object(pageParams(['subject'])),
    response: subjectList,
    handle: (context, { query }) =>
      withRegistry<SubjectList>(
        context,
        async ({ client }) => {
          const isExternal = externalUrls(context.node) !== undefined
          const visible = (await client.subjects()).filter((it) => !isExternal || visibleTopicOf(context, it) !== null)
          const found = matching(visible, query.search, (it) => it)
          const pending = pageOf(found, query, (it) => it)
          const subjects = []
          while (pending.length > 0 && !context.signal.aborted)
            subjects.push(...(await Promise.all(pending.splice(0, lookupsAtOnce).map((it) => summarize(client, it)))))
          return { registry: isExternal ? 'external' : 'built-in', subjects, total: found.length }
        },
        { registry: null, subjects: [], total: 0 },
      ),
  }),
  route({
    id: 'getSubject',
    method: 'GET',
    path: '/subjects/{subject}',
    summary: 'List the versions of a subject, with its compatibility level',
    params: subjectParams,
    response: subjectDetails,
    handle: (context, { params: { subject } }) =>
      withSubject(context, subject, async (client) => ({
        versions: (await client.versions(subject)).sort((a, b) => a - b),
        compatibility: await client.setting('compatibility', subject).catch(nullIfUnreadable),
        topic: visibleTopicOf(context, subject),
      })),
  }),
  route({
    id: 'getSubjectVersion',
    method: 'GET',
    path: '/subjects/{subject}/versions/{version}',
    summary: 'Read one version of a subject',
    params: v.object({ ...subjectParams.entries, version: integerParam(1, 2 ** 31 - 1) }),
    response: subjectSchema,
    handle: (context, { params }) =>
      withSubject(context, params.subject, async (client) => {
        const { subject, version, id, schemaType, schema, references } = await client.version(params.subject, params.version)
        return { version, id, type: schemaType, schema, references: qualifiedReferences(subject, references) }
      }),
  }),
]
