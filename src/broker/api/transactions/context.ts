import type {
  KeyedCommand,
  ListTransactionsCommand,
  TransactionCommand,
  TransactionListing,
  TransactionResponses,
} from '../../../coordinators/transactions/commands.ts'
import type { ProducerIds } from '../producer-ids.ts'
import type { Client } from '../../client-state/clients.ts'

export type ResponseTo<Command extends TransactionCommand> = TransactionResponses[Command['api']]

/** The handlers' interface to the coordinator. `TransactionCoordinator` implements it. */
export interface TransactionCoordinatorPort {
  readonly producerIds: ProducerIds
  /** False if the id is new and exceeds `odradek.transaction.state.max.bytes`. */
  admitId(transactionalId: string, client: Client): boolean
  isLoading(partition: number): boolean
  /** Submits a command to the partition of its transactional id. Errors such as NOT_COORDINATOR are ordinary responses, not rejections. */
  submit<Command extends KeyedCommand>(command: Command): Promise<ResponseTo<Command>>
  /** Submits ListTransactions to every partition that this broker coordinates. Each partition can fail separately. */
  submitToAll(command: ListTransactionsCommand): Promise<readonly TransactionListing[]>
}
