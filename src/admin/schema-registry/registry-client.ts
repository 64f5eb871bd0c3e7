import * as v from 'valibot'
import { jsonObjectOf } from '../../base/json.ts'
import { type Http, type HttpResponse, NetworkError, type Ports } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { issuerKey, registryTimeoutMs, type SchemaRegistrySettings } from '../../config/schema-registry-settings.ts'
import { AccessTokens } from '../../network/client/access-tokens.ts'
import { LoginError } from '../../network/client/login-error.ts'
import type { SchemaSource } from '../../schemas/codec.ts'
import { type SchemaId, schemaTypes } from '../records/decoded-record.ts'
import { RegistryError } from './registry-error.ts'

export type RegistryPorts = Pick<Ports, 'clock' | 'entropy'> & { readonly http: Http }

export interface Schema extends SchemaSource {
  /** The size of the schema and its references. */
  readonly chars: number
}

export interface SubjectVersion {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schema: Schema
}

/** A failure is remembered for this long, so that it does not delay every record. */
export const retryAfterMs: Millis = 10_000
const schemaBytesMax = 2 * 1024 * 1024
const referencesMax = 100
const referencesTimeoutMs: Millis = 20_000

const int32 = v.pipe(v.number(), v.integer(), v.minValue(-1), v.maxValue(2 ** 31 - 1))
const schemaResponse = v.object({
  schema: v.string(),
  schemaType: v.nullish(v.picklist(schemaTypes), 'AVRO'),
  references: v.nullish(v.array(v.object({ name: v.string(), subject: v.pipe(v.string(), v.maxLength(1_024)), version: int32 })), []),
})
const versionResponse = v.object({ ...schemaResponse.entries, id: int32, version: int32 })
type SchemaResponse = v.InferOutput<typeof schemaResponse>

/** Reads schemas from a Confluent-compatible registry. It requests only the configured URLs. Its methods reject with RegistryError. */
export class RegistryClient {
  private readonly ports: RegistryPorts
  private readonly settings: SchemaRegistrySettings
  private readonly tokens: AccessTokens | null
  /** By URL. */
  private readonly outages = new Map<string, { readonly reason: string; readonly retryAt: Millis }>()

  constructor(ports: RegistryPorts, settings: SchemaRegistrySettings) {
    this.ports = ports
    this.settings = settings
    this.tokens = settings.oauth && new AccessTokens(ports, settings.oauth, issuerKey)
  }

  async schema(id: SchemaId): Promise<Schema> {
    return this.withReferences(await this.get(`/schemas/${typeof id === 'number' ? 'ids' : 'guids'}/${id}`, `schema ${id}`, schemaResponse))
  }

  /** The version -1 is the latest. */
  async subject(subject: string, version = -1): Promise<SubjectVersion> {
    const found = await this.getVersion(subject, version)
    return { subject, version: found.version, id: found.id, schema: await this.withReferences(found) }
  }

  private async withReferences(root: SchemaResponse): Promise<Schema> {
    const deadline = this.ports.clock.mono() + referencesTimeoutMs
    const references: { name: string; schema: string }[] = []
    const seen = new Set<string>()
    let chars = root.schema.length
    const visit = async (parent: SchemaResponse): Promise<void> => {
      for (const { name, subject, version } of parent.references) {
        if (seen.has(name)) continue
        if (seen.add(name).size > referencesMax) throw new RegistryError('unusable', `the schema has more than ${referencesMax} references`)
        if (this.ports.clock.mono() > deadline)
          throw new RegistryError('unusable', `the references of the schema did not arrive within ${referencesTimeoutMs} ms`)
        // Records outlive the soft deletion of their schemas.
        const child = await this.getVersion(subject, version, '?deleted=true')
        chars += name.length + child.schema.length
        if (chars > schemaBytesMax) throw new RegistryError('unusable', `the schema and its references exceed ${schemaBytesMax} bytes`)
        await visit(child)
        references.push({ name, schema: child.schema })
      }
    }
    await visit(root)
    return { type: root.schemaType, schema: root.schema, references, chars }
  }

  private getVersion(subject: string, version: number, query = ''): Promise<v.InferOutput<typeof versionResponse>> {
    if (/^\.{0,2}$|\p{Surrogate}/u.test(subject)) throw new RegistryError('unusable', `${JSON.stringify(subject)} is not a valid subject`)
    const path = `/subjects/${encodeURIComponent(subject)}/versions/${version === -1 ? 'latest' : version}${query}`
    return this.get(path, `${version === -1 ? '' : `version ${version} of `}subject ${subject}`, versionResponse)
  }

  private async get<T>(path: string, what: string, shape: v.GenericSchema<unknown, T>): Promise<T> {
    const { status, body } = await this.fetchFromAnyServer(path)
    const json = jsonObjectOf(body)
    // A registry's own codes are 40401 and above. Any other 404 means an unknown route.
    if (status === 404 && Number(json?.['error_code']) > 40_400) throw new RegistryError('missing', `the schema registry has no ${what}`)
    const parsed = v.safeParse(shape, json, { abortEarly: true })
    if (status === 200 && parsed.success) return parsed.output
    if (status === 401) this.tokens?.onRejected()
    const advice =
      status === 401 || status === 403
        ? 'the credentials'
        : status >= 429
          ? "the registry's log"
          : 'the URL (for Apicurio, it ends with /apis/ccompat/v7)'
    throw new RegistryError('unusable', `the schema registry did not return ${what} (HTTP status ${status}); check ${advice}`)
  }

  private async fetchFromAnyServer(path: string): Promise<HttpResponse> {
    const { clock, http } = this.ports
    const { urls, tls } = this.settings
    for (const url of urls) {
      if (clock.mono() < (this.outages.get(url)?.retryAt ?? -Infinity)) continue
      let reason: string
      try {
        const headers = { ...this.settings.headers, ...(this.tokens && { authorization: `Bearer ${await this.tokens.get()}` }) }
        const response = await http.fetch({ url: url + path, headers, tls, timeoutMs: registryTimeoutMs, responseBytesMax: schemaBytesMax })
        // Registries respond with 500 to single schemas that they cannot render.
        if (response.status <= 500) return response
        reason = `HTTP status ${response.status}`
      } catch (error) {
        if (!(error instanceof NetworkError || error instanceof LoginError)) throw error
        if (error instanceof NetworkError && error.code === 'EMSGSIZE')
          throw new RegistryError('unusable', `the schema exceeds ${schemaBytesMax} bytes`)
        reason = error.message
      }
      this.outages.set(url, { reason, retryAt: clock.mono() + retryAfterMs })
    }
    throw new RegistryError(
      'unavailable',
      `the schema registry is unavailable: ${urls.map((it) => this.outages.get(it)?.reason).join('; ')}`,
    )
  }
}
