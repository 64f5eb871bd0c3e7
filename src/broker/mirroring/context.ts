import type { AdminClient } from '../../network/client/admin-client.ts'
import type { SourceAddress, updateMirrorTopicsRequest, updateMirrorTopicsResponse } from '../../protocol/messages/mirrors.ts'
import type { Draft, Message } from '../../protocol/schema.ts'
import type { BrokerContext } from '../context/broker-context.ts'

/** What fetchers and link coordinators need from their broker. */
export interface MirrorContext extends Pick<BrokerContext, 'ports' | 'view' | 'identity'> {
  /** A client of this cluster, on the inter-broker listener. */
  readonly local: AdminClient
  /** The caller closes the client. Rejects with SourceError if the credentials cannot be used. */
  connect(source: SourceAddress): Promise<AdminClient>
  /** Rejects with NoControllerError. */
  updateTopics(request: Draft<typeof updateMirrorTopicsRequest>): Promise<Message<typeof updateMirrorTopicsResponse>>
}
