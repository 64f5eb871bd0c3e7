import type { Millis } from '../../base/units.ts'
import { printable } from '../../base/log-text.ts'
import type { Principal } from '../../network/security/principal.ts'

export interface Client {
  readonly clientId: string
  readonly clientHost: string
  readonly principal?: Principal | undefined
}

interface NewProducer extends Client {
  readonly producerId: number
  readonly at: Millis
}

const idCharsMax = 200
const samplesMax = 256
const sampleKeptMs: Millis = 600_000
/** A client with fewer of the sampled producer ids is not named. */
const suspectIdsMin = 4

/** Formats an id that a client has chosen, for a log line. */
export function quotedId(id: string): string {
  return `'${printable(id.slice(0, idCharsMax))}'`
}

export function describeClient({ clientId, clientHost, principal }: Client): string {
  return `client ${quotedId(clientId)} at ${clientHost}${principal === undefined ? '' : ` (${printable(principal.text)})`}`
}

/** The latest producers that were new to a leader partition. They identify a client that creates producers all the time. */
export class NewProducers {
  private readonly samples: NewProducer[] = []
  private next = 0

  add(producerId: number, { clientId, clientHost, principal }: Client, at: Millis): void {
    this.samples[this.next] = { producerId, clientId, clientHost, principal, at }
    this.next = (this.next + 1) % samplesMax
  }

  /** The client with the most producer ids. Digits in client ids are ignored, because Java numbers its producers. */
  topClient(now: Millis): { readonly client: Client; readonly ids: number; readonly allIds: number } | null {
    const byId = new Map(this.samples.filter(({ at }) => now - at < sampleKeptMs).map((it) => [it.producerId, it]))
    const all = [...byId.values()]
    const ofName = largestGroup(all, (it) => `${it.principal?.text} ${it.clientId.replace(/\d+/g, '')}`)
    // Random client ids leave only the address.
    const top = ofName.length >= suspectIdsMin ? ofName : largestGroup(all, (it) => it.clientHost)
    const [client] = top
    return client === undefined || top.length < suspectIdsMin ? null : { client, ids: top.length, allIds: all.length }
  }
}

function largestGroup(clients: readonly Client[], keyOf: (client: Client) => string): readonly Client[] {
  const groups = new Map<string, Client[]>()
  for (const client of clients) groups.getOrInsert(keyOf(client), []).push(client)
  return [...groups.values()].reduce((largest, group) => (group.length > largest.length ? group : largest), [])
}
