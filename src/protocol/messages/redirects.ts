// Odradek's own messages for redirecting clients to another site. See docs/decisions/0144-redirects.md.
import { array, bool, int16, int32, int64, message, string, struct, type StructOf, structs, uuid } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const

export const redirectFields = {
  /** The destination, and its link. */
  clusterId: string('0+'),
  link: string('0+'),
  /** The destination's metadata offset at the start of the promotion, so that a late request of a cancelled one changes nothing. */
  attempt: int64('0+'),
  /** A `RedirectPhase`. */
  phase: string('0+'),
  /** For each listener of the source, the destination's brokers on the matching listener. `rack` is empty if there is none. */
  listeners: structs('0+', {
    name: string('0+'),
    /** The destination's listener. */
    target: string('0+'),
    brokers: structs('0+', { nodeId: int32('0+'), host: string('0+'), port: int32('0+'), rack: string('0+') }),
  }),
}
export type Redirect = StructOf<typeof redirectFields>

const routesFields = {
  listeners: redirectFields.listeners,
  topics: structs('0+', {
    name: string('0+'),
    topicId: uuid('0+'),
    /** By partition. */
    partitions: structs('0+', {
      leaderId: int32('0+'),
      leaderEpoch: int32('0+'),
      replicaNodes: array('0+', 'int32'),
      isrNodes: array('0+', 'int32'),
    }),
  }),
}
/** The destination's live brokers and leaders. */
export type Routes = StructOf<typeof routesFields>

const profileFields = {
  topics: array('0+', 'string'),
  listeners: structs('0+', {
    name: string('0+'),
    protocol: string('0+'),
    isInterBroker: bool('0+'),
    /** `users` is empty if the broker does not know them, as with OAUTHBEARER. */
    mechanisms: structs('0+', { name: string('0+'), users: array('0+', 'string') }),
    /** Without those of Odradek's own connections. */
    connectedUsers: array('0+', 'string'),
  }),
}
/** The topics, listeners and users that a broker offers its clients. */
export type BrokerProfile = StructOf<typeof profileFields>

/** From the destination's link coordinator to each broker of the source. */
export const syncRedirectRequest = message('SyncRedirectRequest', 20_064, firstVersion, {
  clusterId: string('0+'),
  includeProfile: bool('0+', { default: false }),
  /** Without `routes`, it confirms that the routes with this id are still current. */
  routesId: string('0+', { default: '' }),
  routes: struct('0+', routesFields, { nullable: '0+', default: null }),
})
export const syncRedirectResponse = message('SyncRedirectResponse', 20_064, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
  /** In this broker's metadata. */
  redirect: struct('0+', redirectFields, { nullable: '0+', default: null }),
  /** In `draining`, a transaction is open. In `holding`, an earlier write or commit has yet to complete. */
  isBusy: bool('0+'),
  routesId: string('0+'),
  profile: struct('0+', profileFields, { nullable: '0+', default: null }),
})
