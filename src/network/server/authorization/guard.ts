import type { ClusterImage } from '../../../metadata/image.ts'
import type { ApiName, ListenerKind } from '../../../protocol/apis.ts'
import { entriesOf, type Struct } from '../../../protocol/response-layout.ts'
import type { RequestContext, RequestOf, ResponseDraftOf } from '../handlers.ts'
import type { Access } from './access.ts'
import { cachedLayout, type Denial, deniedResponse, deniedResults } from './denials.ts'

/** The broker or controller whose handlers are guarded. */
export interface GuardedNode {
  readonly kind: ListenerKind
  image(): ClusterImage
}

export type Outcome<Response> = Response | Promise<Response>

/** Decides about one entry of a request's list. Null lets the handler have it. */
export type EntryCheck<Entry> = (entry: Entry) => (Denial & { readonly result?: Struct }) | null

/** One request on its way to the handler. */
export class GuardedCall<Request extends object = Struct, Response extends object = Struct> {
  readonly api: ApiName
  readonly node: GuardedNode
  readonly context: RequestContext
  readonly access: Access
  /** Runs the remaining checks and the handler. */
  readonly next: (request: Request) => Outcome<Response>

  constructor(api: ApiName, node: GuardedNode, context: RequestContext, access: Access, next: (request: Request) => Outcome<Response>) {
    this.api = api
    this.node = node
    this.context = context
    this.access = access
    this.next = next
  }

  /** The response to a request that fails as a whole. */
  deny(request: Request, denial: Denial): Response {
    return deniedResponse(this.api, this.context.apiVersion, request as Struct, denial) as Response
  }

  /**
   * Passes on the entries of the request's list that `check` allows, and adds a result for each of the others. The fields of a denial's
   * `result` override those derived from the entry. If the handler fails the request as a whole, its response stands.
   */
  filterEntries<Entry>(request: Request, check: EntryCheck<Entry>, position: 'first' | 'last' = 'last'): Outcome<Response> {
    const layout = cachedLayout(this.api, this.context.apiVersion)
    const { list } = layout
    if (list === null) throw new TypeError(`${this.api} has no list of entries to authorize`)
    const entries = entriesOf<Entry>(request as Struct, list.inRequest)
    const allowed: Entry[] = []
    const denied: Struct[] = []
    for (const entry of entries) {
      const denial = check(entry)
      if (denial === null) allowed.push(entry)
      else for (const result of deniedResults(layout, entry, denial)) denied.push({ ...result, ...denial.result })
    }
    if (allowed.length === entries.length) return this.next(request)
    return mapOutcome(this.next({ ...request, [list.inRequest]: allowed }), (response) => {
      if (((response as Struct)['errorCode'] ?? 0) !== 0) return response
      const results = entriesOf(response as Struct, list.inResponse)
      return { ...response, [list.inResponse]: position === 'first' ? [...denied, ...results] : [...results, ...denied] }
    })
  }
}

/** Enforces the conditional rules of one API around its handler. */
export type Guard<Name extends ApiName> = (
  request: RequestOf<Name>,
  call: GuardedCall<RequestOf<Name>, ResponseDraftOf<Name>>,
) => Outcome<ResponseDraftOf<Name>>

export type Guards = { readonly [Name in ApiName]?: Guard<Name> }

/** Keeps a synchronous response synchronous. */
export function mapOutcome<Response>(outcome: Outcome<Response>, map: (response: Response) => Response): Outcome<Response> {
  return outcome instanceof Promise ? outcome.then(map) : map(outcome)
}
