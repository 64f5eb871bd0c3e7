// The catalogue of Odradek's own tagged fields and APIs, from which docs/internals/private-protocol.md is generated.
import type { privateTags } from './private-tags.ts'

/** Private tags and API keys start here. Kafka numbers both from 0. */
export const privateNumberMin = 20_000

/** `node` is a broker or a controller. `tool` is the command line, the console or the Node API. `worker` is `client.work()`. */
type Sender = 'broker' | 'controller' | 'node' | 'coordinator' | 'mirror link' | 'watchdog' | 'tool' | 'worker'

interface Description {
  /** For a field in both a request and its response, the sender of the request. */
  readonly sender: Sender | `${Sender} or ${Sender}`
  readonly meaning: string
}

interface FieldDescription extends Description {
  /** The messages, records or private fields that carry it, at any depth. */
  readonly messages: readonly string[]
  /** The encoding of a field that has no schema. */
  readonly raw?: string
  /** The field selects an operation of DescribeLogDirs or AlterReplicaLogDirs, which needs these further rights. Add no more of them. */
  readonly operation?: string
}

const restoreRights = 'DESCRIBE on the topic; READ to restore it under another name.'

/** A `PrivateField` takes its tag from `privateTags`, so none can be missing. */
export const privateFields = {
  CommittedOffset: {
    messages: ['EnvelopeResponse'],
    sender: 'controller',
    meaning: 'The last committed metadata offset.',
    raw: 'int64',
  },
  LastProducerEpoch: {
    messages: ['TransactionLogValue'],
    sender: 'coordinator',
    meaning: 'The epoch before a bump, so that the next coordinator recognizes a retry.',
    raw: 'int16',
  },
  UnreachableBrokers: {
    messages: ['BrokerHeartbeatRequest', 'DescribeLogDirsResponse'],
    sender: 'broker',
    meaning: 'The brokers that the sender cannot reach.',
  },
  Isolated: {
    messages: ['MetadataResponse'],
    sender: 'broker',
    meaning: 'The broker is isolated, so a tool should look for another.',
    raw: 'no bytes',
  },
  ExcludedBrokers: {
    messages: ['BrokerHeartbeatResponse'],
    sender: 'controller',
    meaning: 'The brokers that are excluded as slow or stalling.',
    raw: 'one int32 for each broker, without a count',
  },
  StoredTopics: {
    messages: ['BrokerRegistrationRequest'],
    sender: 'broker',
    meaning: 'Topics in the log directories, to detect metadata that lacks them.',
  },
  FirstBatch: { messages: ['FetchRequest'], sender: 'node', meaning: 'The checksum of the first batch of the metadata log.' },
  LastBatch: { messages: ['FetchRequest'], sender: 'node', meaning: 'The checksum of the last batch of the metadata log.' },
  DeletedReplicas: {
    messages: ['DescribeLogDirsRequest', 'DescribeLogDirsResponse'],
    sender: 'tool',
    meaning: 'Lists the kept replicas of deleted topics, and stray logs.',
    operation: 'The list has only topics with DESCRIBE. Without DESCRIBE on the cluster, the response has nothing else.',
  },
  ReserveReplica: {
    messages: ['AlterReplicaLogDirsRequest'],
    sender: 'tool',
    meaning: 'Recovers a deleted replica, and reserves it for a new topic.',
    operation: restoreRights,
  },
  ReservedReplica: { messages: ['AlterReplicaLogDirsResponse'], sender: 'broker', meaning: 'The result of ReserveReplica.' },
  PurgeReplicas: {
    messages: ['AlterReplicaLogDirsRequest'],
    sender: 'tool',
    meaning: '**Erases** the kept replicas of deleted topics.',
    operation: 'DELETE on the topic or on the cluster.',
  },
  PurgeTopic: {
    messages: ['DeleteTopicsRequest', 'RemoveTopicRecord'],
    sender: 'tool',
    meaning: 'Brokers keep no files of the deleted topic.',
  },
  RestoreTopic: {
    messages: ['CreateTopicsRequest'],
    sender: 'tool',
    meaning: 'Creates the topic for which replicas are reserved.',
  },
  StorageRequest: { messages: ['BrokerHeartbeatResponse'], sender: 'controller', meaning: 'Asks for a StorageReport.' },
  StorageReport: {
    messages: ['BrokerHeartbeatRequest'],
    sender: 'broker',
    meaning: 'The online log directories, and the size of each replica.',
  },
  RepairStatus: {
    messages: ['ListPartitionReassignmentsResponse'],
    sender: 'controller',
    meaning: 'The state of automatic repair and balancing.',
  },
  FullDirectory: {
    messages: ['DescribeLogDirsResponse'],
    sender: 'broker',
    meaning: 'The directory rejects appends for lack of space.',
  },
  TokenClaims: {
    messages: ['DefaultPrincipalData'],
    sender: 'broker',
    meaning: "The groups and the display name from the token of a forwarded request's user.",
  },
  ForwardingBroker: {
    messages: ['ListPartitionReassignmentsRequest', 'ListPartitionReassignmentsResponse'],
    sender: 'tool or node',
    meaning: 'The principal and address of the broker that forwarded the request, and whether it is a super user.',
  },
  ShareRateBudget: {
    messages: ['ShareSnapshotValue', 'ShareUpdateValue'],
    sender: 'coordinator',
    meaning: "In the state of a topic's partition 0: the permits that count against the group's rate limit.",
  },
  QueueRateLimit: {
    messages: ['ShareFetchResponse'],
    sender: 'broker',
    meaning: "The group's rate limit, which bounds a worker's prefetching.",
  },
  UnusedPermits: {
    messages: ['ShareAcknowledgeRequest'],
    sender: 'worker',
    meaning: 'The returned jobs whose handler was not called. They do not count against the rate limit.',
  },
  ShareLogEpochs: {
    messages: [
      'InitializeShareGroupStateRequest',
      'ReadShareGroupStateRequest',
      'ReadShareGroupStateSummaryResponse',
      'ShareSnapshotValue',
      'ShareUpdateValue',
    ],
    sender: 'broker',
    meaning: "The latest leader epochs of the log that a share partition's state describes.",
  },
  BrowserAddress: {
    messages: ['RequestHeader'],
    sender: 'tool or broker',
    meaning: "The address of the console's HTTP client, for the audit trail. A broker forwards it. It affects no access check.",
  },
  HealthRequest: {
    messages: ['DescribeLogDirsRequest', 'ListPartitionReassignmentsRequest'],
    sender: 'tool',
    meaning: 'Asks for the report that `health` uses.',
    operation: 'None.',
  },
  HealthReport: {
    messages: ['DescribeLogDirsResponse', 'ListPartitionReassignmentsResponse'],
    sender: 'node',
    meaning: 'Brokers in maintenance, and expiring certificates.',
  },
  LogEndsRequest: {
    messages: ['BrokerHeartbeatResponse'],
    sender: 'controller',
    meaning: 'Asks where the logs of leaderless partitions end.',
  },
  LogEnds: { messages: ['BrokerHeartbeatRequest'], sender: 'broker', meaning: 'The result of LogEndsRequest.' },
  MirroredOffsets: {
    messages: ['OffsetCommitRequest', 'AlterShareGroupOffsetsRequest'],
    sender: 'mirror link',
    meaning: "The offsets are copies. Has the version of each topic's mirror state.",
  },
  RemoteStatus: { messages: ['DescribeLogDirsResponse'], sender: 'broker', meaning: 'The tiering state of a replica.' },
  TieredTopics: {
    messages: ['DescribeLogDirsResponse'],
    sender: 'broker',
    meaning: 'The tiered topics with a replica on the broker.',
  },
  LastBackups: {
    messages: ['DescribeLogDirsResponse'],
    sender: 'broker',
    meaning: 'The last good backup at each location, and its age.',
  },
  Restarts: {
    messages: ['DescribeLogDirsResponse'],
    sender: 'broker',
    meaning: 'How often the supervisor of a node with several brokers has restarted this one.',
  },
  BusyPartitions: {
    messages: ['BrokerHeartbeatRequest'],
    sender: 'broker',
    meaning: 'Recently written partitions with an inactive broker in their ISR.',
  },
  TransferReadiness: {
    messages: ['BrokerHeartbeatRequest'],
    sender: 'broker',
    meaning: 'Only from release 0.8.0: whether the broker can be drained without losing records that were acknowledged with `acks=1`.',
  },
  RevokeEligibility: {
    messages: ['AlterPartitionRequest', 'AlterPartitionResponse'],
    sender: 'broker',
    meaning: 'No replica outside the ISR may count as complete, because it will lack records with `acks=1`. The response confirms it.',
  },
  OnlyLoadedMembers: {
    messages: ['DescribeGroupsRequest'],
    sender: 'broker',
    meaning: 'Omits the members that joined after the coordinator loaded the group.',
  },
  TimelinePosition: {
    messages: ['BrokerRegistrationRequest', 'BrokerHeartbeatRequest', 'FetchRequest'],
    sender: 'broker',
    meaning: 'The last metadata that the broker has acted on.',
  },
  BlockedBroker: {
    messages: ['BrokerRegistrationResponse', 'BrokerHeartbeatResponse'],
    sender: 'controller',
    meaning: 'The broker must not act on the metadata.',
  },
  TimelineConflict: {
    messages: ['DescribeClusterResponse'],
    sender: 'broker',
    meaning: 'The brokers that know another timeline.',
  },
  StoredLogs: {
    messages: ['DescribeLogDirsRequest', 'DescribeLogDirsResponse'],
    sender: 'tool',
    meaning: 'Lists all open logs, for `recover metadata`.',
    operation: 'None.',
  },
  BatchBefore: {
    messages: ['OffsetForLeaderEpochRequest'],
    sender: 'broker',
    meaning: "Asks for the leader's last batch of the epoch below an offset.",
  },
  BatchChecksum: { messages: ['OffsetForLeaderEpochResponse'], sender: 'broker', meaning: 'The result of BatchBefore.' },
  Findings: {
    messages: ['DescribeLogDirsResponse', 'ListPartitionReassignmentsResponse'],
    sender: 'node',
    meaning: 'The problems that the node has found itself.',
  },
  PausedCleanup: {
    messages: ['Findings'],
    sender: 'node',
    meaning: 'The most records that retention and compaction delete when a recovery ends.',
  },
  UncleanEpoch: {
    messages: ['PartitionRecord'],
    sender: 'controller',
    meaning: 'The last leader epoch in which the partition was recovering, or that began without the log of a replica.',
  },
  LossyEpoch: {
    messages: ['PartitionRecord'],
    sender: 'controller',
    meaning: 'The last leader epoch in which the partition was recovering, if it differs from UncleanEpoch.',
  },
  LastIsr: {
    messages: ['PartitionRecord', 'PartitionChangeRecord'],
    sender: 'controller',
    meaning: 'The replicas that were in sync when a durable partition could last commit.',
  },
  FlushClaim: {
    messages: ['BrokerRegistrationRequest'],
    sender: 'broker',
    meaning: 'Which topics the broker fsynced before it acknowledged their records.',
  },
  ListSetAside: {
    messages: ['DescribeLogDirsRequest'],
    sender: 'tool',
    meaning: 'Lists set-aside records.',
    operation: 'None.',
  },
  SetAsideLogs: { messages: ['DescribeLogDirsResponse'], sender: 'broker', meaning: 'The result of ListSetAside.' },
  ReadSetAside: {
    messages: ['AlterReplicaLogDirsRequest'],
    sender: 'tool',
    meaning: 'Reads the next batches of a set-aside log.',
    operation: 'READ on the topic.',
  },
  DiscardSetAside: {
    messages: ['AlterReplicaLogDirsRequest'],
    sender: 'tool',
    meaning: '**Erases** a set-aside log.',
    operation: 'DELETE on the topic.',
  },
  SetAsideResult: {
    messages: ['AlterReplicaLogDirsResponse'],
    sender: 'broker',
    meaning: 'The result of ReadSetAside or DiscardSetAside.',
  },
  IntendedUse: {
    messages: ['DescribeLogDirsRequest'],
    sender: 'tool',
    meaning: 'Beside DeletedReplicas: fails the request without the right to restore or purge these topics.',
  },
  OpenRestore: { messages: ['CreateTopicsRequest'], sender: 'tool', meaning: 'Opens the restore of a deleted topic.' },
  CheckRestore: {
    messages: ['CreateTopicsRequest'],
    sender: 'broker',
    meaning: 'Asks for the state of a restore, and may cancel it.',
  },
  RestoreState: {
    messages: ['CreateTopicsResponse'],
    sender: 'controller',
    meaning: 'The result of OpenRestore or CheckRestore.',
  },
  StageOffsets: {
    messages: ['AlterReplicaLogDirsRequest'],
    sender: 'tool',
    meaning: "Makes the group coordinators stage a deleted topic's offsets.",
    operation: restoreRights,
  },
  StagedOffsets: { messages: ['AlterReplicaLogDirsResponse'], sender: 'broker', meaning: 'The result of StageOffsets.' },
  DefaultReplication: {
    messages: ['CreateTopicsRequest'],
    sender: 'broker',
    meaning: 'The internal topic may get fewer replicas if the cluster has fewer hosts.',
  },
  DerivedReplication: {
    messages: ['CreateTopicsRequest', 'AlterMirrorRequest'],
    sender: 'tool',
    meaning: 'No user chose the replication factor, so the topic may grow with the cluster.',
  },
  MinIsr: {
    messages: ['AlterPartitionResponse'],
    sender: 'controller',
    meaning: 'The `min.insync.replicas` that made replicas eligible leaders.',
  },
  StoredPosition: {
    messages: ['BrokerRegistrationRequest', 'BrokerHeartbeatRequest'],
    sender: 'broker',
    meaning: 'The position in all log directories, to detect a restored disk.',
  },
  ClientFindings: { messages: ['DescribeLogDirsResponse'], sender: 'broker', meaning: 'Problems of clients, for `health`.' },
  ShareStateVersion: {
    messages: [
      'InitializeShareGroupStateRequest',
      'WriteShareGroupStateRequest',
      'DeleteShareGroupStateRequest',
      'ReadShareGroupStateResponse',
      'ShareSnapshotValue',
    ],
    sender: 'broker',
    meaning: "The version of a share partition's state.",
  },
  ElectionHorizon: {
    messages: ['BrokerHeartbeatResponse'],
    sender: 'controller',
    meaning: 'How soon the other voters can elect a successor.',
  },
  CompactionState: {
    messages: ['FetchRequest', 'FetchResponse'],
    sender: 'broker',
    meaning: "What compaction has removed from the sender's log.",
  },
  BrokerFetch: {
    messages: ['FetchRequest'],
    sender: 'broker',
    meaning: 'The fetcher of the metadata log is a broker, and no voter.',
  },
  ReplacedVoters: {
    messages: ['DescribeQuorumResponse'],
    sender: 'controller',
    meaning: 'The voters at whose address another node has responded.',
  },
  KafkajsProducers: {
    messages: ['DescribeLogDirsRequest', 'DescribeLogDirsResponse'],
    sender: 'tool',
    meaning: 'Lists the kafkajs producers that can lose records.',
    operation: 'None.',
  },
  SlowReads: {
    messages: ['DescribeLogDirsRequest', 'DescribeLogDirsResponse'],
    sender: 'tool',
    meaning: 'Reports why the broker cannot use `sendfile`.',
    operation: 'None.',
  },
  ExtendedTimeout: {
    messages: ['BrokerHeartbeatResponse'],
    sender: 'controller',
    meaning: "The quorum's fetch timeout, while slowness extends it.",
  },
  Degradations: {
    messages: ['BrokerHeartbeatRequest', 'BrokerHeartbeatResponse'],
    sender: 'node',
    meaning: 'The degraded brokers.',
  },
  LatencyReport: {
    messages: ['BrokerHeartbeatRequest'],
    sender: 'broker',
    meaning: "The broker's measurements of its disks, links and CPU.",
  },
  LatencyRequest: { messages: ['BrokerHeartbeatResponse'], sender: 'controller', meaning: 'Asks for LatencyReport.' },
  LoopDelays: {
    messages: ['BrokerHeartbeatRequest', 'BrokerHeartbeatResponse'],
    sender: 'node',
    meaning: "Event-loop delays: the sender's in the request, and all brokers' in the response.",
  },
  CpuProbeRequest: {
    messages: ['BrokerHeartbeatResponse'],
    sender: 'controller',
    meaning: 'Asks the broker to test for a CPU limit.',
  },
  SessionExtension: {
    messages: ['BrokerHeartbeatResponse'],
    sender: 'controller',
    meaning: 'The extension of sessions while the cluster is overloaded.',
  },
  AnnouncedBatch: {
    messages: ['FetchResponse'],
    sender: 'controller',
    meaning: 'The leader is about to compute a metadata batch of this many records.',
  },
  ClusterName: { messages: ['DescribeClusterResponse'], sender: 'node', meaning: 'The value of `odradek.cluster.name`.' },
  ChangesRequest: { messages: ['DescribeClusterRequest'], sender: 'broker', meaning: 'Asks for ChangeReport.' },
  ChangeReport: {
    messages: ['DescribeClusterResponse'],
    sender: 'broker',
    meaning: "The failures that a broker has observed, and the changes that the asking broker's timeline lacks.",
  },
  HungDirectory: {
    messages: ['DescribeClusterRequest'],
    sender: 'watchdog',
    meaning: "A disk call has blocked the event loop of the watchdog's broker.",
  },
  CopiesProgress: {
    messages: ['DescribeShareGroupOffsetsRequest'],
    sender: 'tool or mirror link',
    meaning: 'Asks for FinishedRanges, DeadLetterTopic and TimerTopic.',
  },
  FinishedRanges: {
    messages: ['DescribeShareGroupOffsetsResponse', 'AlterShareGroupOffsetsRequest', 'InitializeShareGroupStateRequest'],
    sender: 'tool or node',
    meaning: 'The finished records above a start offset, for mirrors and backups.',
  },
  DeadLetterTopic: {
    messages: ['DescribeShareGroupOffsetsResponse'],
    sender: 'broker',
    meaning: 'The topic that has the dead letters of the finished records.',
  },
  ValidStartOffset: {
    messages: ['DescribeSharePartitionsResponse'],
    sender: 'broker',
    meaning: 'The start offset, lowered to the first offset that an unclean election has reused.',
  },
  FinishedFrom: {
    messages: ['DescribeSharePartitionsResponse'],
    sender: 'broker',
    meaning: 'The leader has deleted all offsets from this one to the log start offset as finished or moved jobs.',
  },
  ShareStalls: {
    messages: ['DescribeSharePartitionsResponse'],
    sender: 'broker',
    meaning: 'The reasons why a share-partition delivers no new records, and the records behind an open transaction.',
  },
  DisconnectedMembers: {
    messages: ['DescribeSharePartitionsResponse'],
    sender: 'broker',
    meaning: 'The members of the group that have lost their connections to this coordinator.',
  },
  CountFrom: {
    messages: ['DescribeSharePartitionsRequest'],
    sender: 'tool',
    meaning: 'Counts the committed records from an offset, such as the dead letters that no retry has passed.',
  },
  CountExcept: {
    messages: ['DescribeSharePartitionsRequest'],
    sender: 'tool',
    meaning: 'Offset ranges that CountFrom leaves out, such as retried and discarded dead letters.',
  },
  FindJobs: {
    messages: ['DescribeSharePartitionsRequest'],
    sender: 'tool',
    meaning: 'Asks for the offsets of the jobs in one state, instead of counts. It needs READ on the topic.',
  },
  JobRanges: { messages: ['DescribeSharePartitionsResponse'], sender: 'broker', meaning: 'The result of FindJobs.' },
  KeepsHandledLetters: {
    messages: ['DescribeSharePartitionsResponse'],
    sender: 'broker',
    meaning: "Every broker honours the ranges of retried and discarded dead letters in the offsets of a queue's retry groups.",
  },
  RecordCount: { messages: ['DescribeSharePartitionsResponse'], sender: 'broker', meaning: 'The result of CountFrom.' },
  TruncatedTopics: {
    messages: ['LeaveGroupRequest'],
    sender: 'mirror link',
    meaning: 'Removes all members of a group that reads a truncating topic.',
  },
  MoveState: {
    messages: ['TransactionLogValue'],
    sender: 'coordinator',
    meaning: 'The state of a transactional id that has moved between sites.',
  },
  UnstartedRecords: {
    messages: ['ShareAcknowledgeRequest'],
    sender: 'worker',
    meaning: 'The released records never ran, so they use no delivery attempt and get no back-off.',
  },
  QueueFeatures: {
    messages: ['ShareFetchResponse'],
    sender: 'broker',
    meaning: 'The broker has retry back-off, and knows UnstartedRecords. It also reports whether the group starts at the earliest offset.',
  },
  WorkerClaims: {
    messages: ['ShareFetchRequest'],
    sender: 'worker',
    meaning: 'The jobs that the worker has started under an earlier session or leader.',
  },
  ClaimResults: {
    messages: ['ShareFetchResponse'],
    sender: 'broker',
    meaning: 'The result of each claim, and the acquired suspects: jobs that have lost several workers.',
  },
  SuspectRequest: {
    messages: ['ShareFetchRequest'],
    sender: 'worker',
    meaning: 'The leader gives the worker one suspect or none, and passes over the others. It also names the claim of the running suspect.',
  },
  SuspectStatus: {
    messages: ['ShareFetchResponse'],
    sender: 'broker',
    meaning: 'The leader knows SuspectRequest. It reports whether suspects wait in the partitions of the session.',
  },
  ReadEpoch: {
    messages: ['DeleteRecordsRequest'],
    sender: 'tool',
    meaning: 'The leader epoch of the last batch that the sender read. The leader refuses if a truncation has replaced the records.',
  },
  QueueQuery: {
    messages: ['ShareFetchRequest', 'ShareAcknowledgeRequest'],
    sender: 'worker',
    meaning: 'Asks for QueueStatus. It can also forbid acquiring records while the group has no dead-letter topic.',
  },
  QueueStatus: {
    messages: ['ShareFetchResponse', 'ShareAcknowledgeResponse'],
    sender: 'broker',
    meaning: "The group's delivery limit, whether it has a dead-letter topic, and the session's topics that are other groups' queues.",
  },
  IdlePolls: {
    messages: ['ShareFetchResponse'],
    sender: 'broker',
    meaning:
      "A worker may poll for more than 500 ms: the session's next request ends such a poll. So does a change in the partition count of its topics.",
  },
  WaitQuery: {
    messages: ['ShareFetchRequest', 'ShareAcknowledgeRequest'],
    sender: 'worker',
    meaning: 'Asks for LeaderWaits.',
  },
  LeaderWaits: {
    messages: ['ShareFetchResponse', 'ShareAcknowledgeResponse'],
    sender: 'broker',
    meaning: 'The leader decides where a failed job waits. It says whether it takes NotBefore.',
  },
  NotBefore: {
    messages: ['ShareAcknowledgeRequest'],
    sender: 'worker',
    meaning: 'The delays of released jobs whose handlers threw RetryJob. These releases use no attempt.',
  },
  DueTimes: {
    messages: ['ShareFetchResponse'],
    sender: 'broker',
    meaning: "The topic's delivery delay, and the due times of acquired jobs that waited in the leader's memory.",
  },
  SurplusOffsets: {
    messages: ['DescribeSharePartitionsResponse'],
    sender: 'broker',
    meaning: "The markers, aborted records and returned copies of jobs that a queue's totals leave out.",
  },
  BrokerTime: {
    messages: ['ConsumerGroupHeartbeatResponse', 'DescribeClusterRequest', 'DescribeClusterResponse'],
    sender: 'broker',
    meaning: "The time by which a mover decides that a job is due. In DescribeCluster, it requests and returns one broker's own time.",
  },
  TimerTopic: {
    messages: ['DescribeShareGroupOffsetsResponse'],
    sender: 'broker',
    meaning: "The number of partitions in the topic with the group's delayed jobs.",
  },
  Backlog: {
    messages: ['OffsetForLeaderEpochRequest', 'OffsetForLeaderEpochResponse'],
    sender: 'coordinator',
    meaning: 'Asks the leader for the number of readable records from an offset on, and for the first of them.',
  },
  GroupProgress: {
    messages: ['OffsetFetchRequest', 'OffsetFetchResponse'],
    sender: 'tool',
    meaning: "Empty in a request. The coordinator then adds each partition's lag, and how long its next record has waited.",
  },
  OwnerQueue: {
    messages: ['MetadataRequest', 'MetadataResponse', 'ListGroupsRequest', 'ListGroupsResponse'],
    sender: 'tool',
    meaning: 'Empty in a request. The broker then names the queue in the entry of each topic or group that is a part of one.',
  },
  HoldsTimers: {
    messages: ['MetadataRequest', 'MetadataResponse', 'CreateTopicsRequest'],
    sender: 'tool',
    meaning:
      "The broker repeats the field in the entry of each timer topic. It first creates a pending one, with the field in that request's entry.",
    raw: 'no bytes',
  },
  InterruptedJobs: {
    messages: ['ShareAcknowledgeRequest'],
    sender: 'worker',
    meaning: 'The returned jobs that were running when their worker closed. A job that is named five times in a row becomes a suspect.',
  },
  LastingCause: {
    messages: ['FindCoordinatorResponse', 'ShareFetchResponse', 'ShareGroupHeartbeatResponse', 'ConsumerGroupHeartbeatResponse'],
    sender: 'broker',
    meaning: 'Only an operator can end the cause of the error code beside the field, so a client reports the error at once.',
    raw: 'no bytes',
  },
  AttemptErrors: {
    messages: ['ShareAcknowledgeRequest'],
    sender: 'worker',
    meaning: 'The short error message of each failed attempt that another one follows, and some of the stacks.',
  },
  OutcomeCounts: {
    messages: [
      'WriteShareGroupStateRequest',
      'ReadShareGroupStateResponse',
      'ShareSnapshotValue',
      'ShareUpdateValue',
      'DescribeSharePartitionsResponse',
    ],
    sender: 'broker',
    meaning: "The completed jobs, failed attempts and copied jobs of a queue's partition.",
  },
  RecentOutcomes: {
    messages: ['DescribeSharePartitionsResponse'],
    sender: 'broker',
    meaning: 'The outcomes of the last five minutes, the number of retrying jobs, and the latest errors.',
  },
  JobErrors: {
    messages: ['ShareAcknowledgeRequest'],
    sender: 'worker',
    meaning: 'The message and stack of the last error of each job that becomes a dead letter.',
  },
  TransactionNumber: {
    messages: ['WriteTxnMarkersRequest'],
    sender: 'coordinator',
    meaning: 'Identifies the commit markers of one transaction before transaction version 2, for backups.',
  },
  LowestTransactionNumber: {
    messages: ['WriteTxnMarkersRequest'],
    sender: 'coordinator',
    meaning:
      'The coordinator may have lost records. The marker ends an open transaction only if the producer’s last commit has a lower number.',
  },
  Resent: {
    messages: ['CreateTopicsRequest', 'CreateTopicsResponse'],
    sender: 'tool',
    meaning: 'The broker repeats the field if it has forwarded the request more than once. Any other forwarded request can have it too.',
  },
  CopiedAcls: {
    messages: ['CreateAclsRequest'],
    sender: 'mirror link or tool',
    meaning: "The ACLs are copies, so the broker accepts a group's DENY. It grants no right.",
  },
  ArrivalTime: {
    messages: ['FetchResponse'],
    sender: 'broker',
    meaning: 'When the records arrived in the partition, so that their retention does not restart on a new replica.',
  },
} as const satisfies Record<keyof typeof privateTags, FieldDescription>

/** In key order. Their keys, schemas and access rules are in apis.ts. */
export const privateApis: Readonly<Record<string, Description>> = {
  AlterMirror: { sender: 'tool or mirror link', meaning: 'Changes a mirror link or its topics.' },
  UpdateMirrorTopics: { sender: 'broker', meaning: 'Reports the progress of mirror topics to the controller.' },
  DescribeMirrors: { sender: 'tool or mirror link', meaning: "Returns one broker's view of the links and their topics." },
  InspectMirrorSource: { sender: 'tool', meaning: 'Makes a broker connect to a source with its own credentials.' },
  AppendRestored: { sender: 'tool', meaning: 'Appends batches from a bucket to a topic that is being restored.' },
  CheckRemoteStorage: { sender: 'tool', meaning: 'Makes a broker use a test object in its remote store.' },
  UpdateRemoteDeletion: { sender: 'broker', meaning: "Schedules, starts or finishes the deletion of a topic's remote objects." },
  RecoverMetadata: { sender: 'tool', meaning: "Ends a conflict of timelines in favour of the brokers' logs." },
  RestoreSettings: { sender: 'broker', meaning: "Sends the broker's copy of settings that the metadata has lost." },
  UpdateBucketOwnership: { sender: 'broker', meaning: "Advances the cluster's claim on its remote store." },
  ResolveRemoteHistory: { sender: 'tool', meaning: 'Takes over the remote store, or **erases** a displaced or lost history.' },
  MoveTransactions: { sender: 'mirror link or coordinator', meaning: 'Reads, aborts and stores transactions at a coordinator.' },
  SyncRedirect: { sender: 'mirror link', meaning: 'Tells each broker of the source about a redirect of its clients.' },
  CallSchemaRegistry: { sender: 'tool', meaning: "Carries one request of the registry's REST API." },
  SyncSchemas: { sender: 'broker', meaning: "Synchronizes a broker's registry with the leader of `_schemas`." },
  ReserveSchemaId: { sender: 'broker', meaning: 'Reserves a schema id at the controller.' },
  DescribeSharePartitions: { sender: 'tool', meaning: "Counts a share group's unfinished records on the leader of their partition." },
  AcquireSharePermits: {
    sender: 'broker',
    meaning: "Asks a share coordinator for permits under a group's rate limit, and reports their use.",
  },
  ListShareGroupTopics: { sender: 'broker', meaning: 'Asks a group coordinator for the topics of its share groups.' },
  DescribeTls: {
    sender: 'tool or node',
    meaning: 'Returns the certificates and trusted CAs of a node. A broker can also ask the controllers.',
  },
  ListConnections: { sender: 'tool', meaning: "Lists a broker's connections by user, client and address." },
  DescribeRelease: { sender: 'tool or node', meaning: "Returns a node's release. A broker can also ask the dedicated controllers." },
  DescribeAuditTrail: {
    sender: 'tool or node',
    meaning: "Returns the latest entries of a node's audit trail. A broker can also ask the controllers.",
  },
  ExportScramUsers: { sender: 'tool', meaning: 'Returns the stored keys of all SCRAM users to a super user, for a backup.' },
  ImportScramUsers: { sender: 'tool', meaning: 'Creates SCRAM users from stored keys. It changes no user that exists.' },
  RecordBackup: { sender: 'tool', meaning: 'Records the last good backup at a location, or forgets the location.' },
  DescribeRetention: { sender: 'broker', meaning: "Returns a broker's clock and retention limits, so that replicas agree on deletions." },
  AlterConsoleLogin: { sender: 'broker', meaning: 'Creates, renews or ends a login of the console.' },
}
