// The error codes which prove that a request has stored nothing. Any other code leaves the outcome unknown, also one of a newer broker.
// A refusal covers only its own attempt. The classes named here are those of Kafka 4.4.0, and Odradek's broker keeps the same order.
import { ErrorCode } from '../../protocol/errors.ts'

/**
 * These codes are absent because they can follow the append:
 * - REQUEST_TIMED_OUT, NOT_ENOUGH_REPLICAS_AFTER_APPEND, NOT_LEADER_OR_FOLLOWER and UNKNOWN_TOPIC_OR_PARTITION end the wait for the
 *   followers (DelayedProduce).
 * - KAFKA_STORAGE_ERROR ends that wait too, or comes from the write or the flush.
 * - CORRUPT_MESSAGE can come from an older batch, which the leader reads after the append (UnifiedLog.maybeConvertToOffsetMetadata).
 * - UNKNOWN_SERVER_ERROR stands for any exception.
 */
export const produceRefusals: ReadonlySet<number> = new Set([
  // KafkaApis.handleProduceRequest checks the request before it passes a batch on.
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
  // The same method of older versions checks IDEMPOTENT_WRITE on the cluster.
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  // The broker could not read the request, or the batch has a format that the request or the topic does not allow.
  ErrorCode.INVALID_REQUEST,
  ErrorCode.UNSUPPORTED_VERSION,
  ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT,
  // The id is resolved only before the append. The wait for the followers looks the partition up by name.
  ErrorCode.UNKNOWN_TOPIC_ID,
  // ReplicaManager refuses the value of acks, or an internal topic, before it gets the partition.
  ErrorCode.INVALID_REQUIRED_ACKS,
  ErrorCode.INVALID_TOPIC_EXCEPTION,
  // The coordinator's verdicts on the transaction. ReplicaManager.handleProduceAppend withholds those batches from the log.
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.TRANSACTION_ABORTABLE,
  // Partition.appendRecordsToLeader counts the ISR first. The code also replaces the failure to reach the transaction's coordinator.
  ErrorCode.NOT_ENOUGH_REPLICAS,
  // UnifiedLog.append checks the sizes and the records before it writes.
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.INVALID_RECORD,
  ErrorCode.INVALID_TIMESTAMP,
  // UnifiedLog.analyzeAndValidateProducerState is the last step before the write.
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  // The same step of older versions, for a producer that the partition has forgotten.
  ErrorCode.UNKNOWN_PRODUCER_ID,
  // Not from Kafka. Odradek checks before the append that the topic is not read-only, as a mirror is.
  ErrorCode.POLICY_VIOLATION,
])

/**
 * These codes are absent because they can follow the append of the decision:
 * - COORDINATOR_LOAD_IN_PROGRESS and NOT_COORDINATOR come from the lookups of the transaction after the append
 *   (TransactionStateManager.appendTransactionToLog, and sendTxnMarkersCallback in TransactionCoordinator.endTransaction).
 * - COORDINATOR_NOT_AVAILABLE and UNKNOWN_SERVER_ERROR replace the errors of the append itself.
 * - UNKNOWN_PRODUCER_ID is Odradek's code after a switch of sites. The other site may have committed.
 */
export const endTxnRefusals: ReadonlySet<number> = new Set([
  // KafkaApis.handleEndTxnRequest checks the ACL before it calls the coordinator.
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  // sendTxnMarkersCallback repeats the checks behind the next four codes after the append, but they cannot fail there. It runs them only
  // in the same coordinator epoch, and until it has sent the markers, nothing else changes a transaction in PrepareCommit.
  // - The producer id changes only with InitProducerId or with the completion, and expiry spares a prepared transaction.
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  // - The epoch is the one that this request has stored. A timeout or a successor fences only an Ongoing transaction.
  ErrorCode.PRODUCER_FENCED,
  // - No transition is pending, because other requests are refused in PrepareCommit. If this request meets that state before its append,
  //   an earlier attempt has stored the commit, and the doubt of that attempt remains.
  ErrorCode.CONCURRENT_TRANSACTIONS,
  // - The state is the one that this request has stored.
  ErrorCode.INVALID_TXN_STATE,
  // The name of PRODUCER_FENCED before version 2 of the request.
  ErrorCode.INVALID_PRODUCER_EPOCH,
  // Neither broker returns it for EndTxn. KIP-890 defines it as a transaction that can only abort.
  ErrorCode.TRANSACTION_ABORTABLE,
])
