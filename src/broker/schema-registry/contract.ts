// The interfaces between the registry and the process that runs it.
import type { Operation, Resource } from '../../protocol/access-rules.ts'
import type { SchemaSource } from '../../schemas/codec.ts'
import type { Actor } from '../../network/server/audit/audit-trail.ts'

/** One request of the REST API, from the HTTP listener or from CallSchemaRegistry. */
export interface RegistryRequest {
  readonly method: string
  /** Percent-encoded, with the query. */
  readonly path: string
  readonly body: string
  /** The header Confluent-Client-Version, such as `javascript/1.6.0`. */
  readonly clientVersion?: string | null
  readonly actor: Actor
  readonly may: (operation: Operation, resource: Resource, name: string) => boolean
}

export interface RegistryResponse {
  readonly status: number
  readonly body: string
}

export const requestBodyBytesMax = 2 * 1024 * 1024

/** Runs the functions of `schemas/analysis.ts` with time and memory limits. The methods reject with SchemaError, or with RestError under load. */
export interface SchemaAnalyzer {
  canonicalForm(source: SchemaSource, normalize: boolean, lenient?: boolean): Promise<{ readonly text: string; readonly identity: string }>
  incompatibilities(reader: SchemaSource, writer: SchemaSource): Promise<readonly string[]>
  serializedForm(source: SchemaSource): Promise<string>
  resolvedForm(source: SchemaSource): Promise<string>
}

/** Aborting `stopped` releases the analyzer's thread. */
export type CreateAnalyzer = (stopped: AbortSignal) => Promise<SchemaAnalyzer>
