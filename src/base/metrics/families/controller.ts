import { counter, gauge, quantiles } from '../family.ts'

const controller = (name: string, help: string) => gauge(`kafka_controller_kafkacontroller_${name}`, help)
const raft = (name: string, help: string, labels?: readonly string[]) => gauge(`kafka_server_raftmetrics_${name}`, help, labels)

export const controllerFamilies = {
  responsive: gauge(
    'odradek_controller_responsive',
    '1 if the controller reported its status to this scrape. At 0, the other controller and quorum metrics are absent.',
  ),
  active: controller('activecontrollercount', '1 on the active controller, 0 on a standby.'),
  offlinePartitions: controller('offlinepartitionscount', 'Partitions without a leader.'),
  imbalancedPartitions: controller('preferredreplicaimbalancecount', 'Partitions whose leader is not the preferred replica.'),
  topics: controller('globaltopiccount', 'Topics in the cluster.'),
  partitions: controller('globalpartitioncount', 'Partitions in the cluster.'),
  activeBrokers: controller('activebrokercount', 'Registered brokers that are not fenced.'),
  fencedBrokers: controller('fencedbrokercount', 'Registered brokers that are fenced.'),
  brokersInMaintenance: gauge('odradek_controller_brokers_in_maintenance', 'Brokers in maintenance.'),
  errors: controller('metadataerrorcount', 'Requests that the controller rejected after an unexpected error.'),
  appliedOffset: controller('lastappliedrecordoffset', 'Offset of the last metadata record that this controller replayed.'),
  appliedLagMs: controller('lastappliedrecordlagms', 'Age of the latest committed record while it waits to be replayed, otherwise 0.'),
  expiredSessions: controller('timedoutbrokerheartbeatcount', 'Brokers that this controller fenced because their heartbeats stopped.'),
  brokerExclusions: counter(
    'odradek_controller_broker_exclusions_total',
    'Stalls after which this controller kept a broker out of ISRs and leadership.',
  ),
  degradedBroker: gauge(
    'odradek_controller_degraded_broker',
    '1 for each degraded broker, on the active controller. `subject` is the directory, or the brokers at the other end of the link.',
    ['broker', 'cause', 'subject', 'outcome'],
  ),
  degradedBrokerLatency: gauge(
    'odradek_controller_degraded_broker_latency_seconds',
    'The latency at which the broker was found slow. For `stalls`, the exclusion time; 0 for `broken-link`.',
    ['broker', 'cause', 'subject', 'outcome'],
  ),
  repairsWaiting: gauge(
    'odradek_controller_repairs_waiting',
    'Partitions with a replica on a lost broker whose replacement has not started.',
  ),
  repairsBlocked: gauge('odradek_controller_repairs_blocked', 'Partitions whose repair cannot proceed. 0 on a standby.', ['reason']),
  automaticMoves: gauge('odradek_controller_automatic_moves', 'Ongoing reassignments that repair, growth or balancing has started.'),
  automaticMovesCompleted: counter(
    'odradek_controller_automatic_moves_completed_total',
    'Automatic moves completed since this controller became active.',
  ),
  newActiveControllers: controller('newactivecontrollerscount', 'Controller elections that this node has seen.'),
  unreachableFailovers: counter(
    'odradek_controller_unreachable_failovers_total',
    'Times that this node resigned because most brokers did not reach it (KRaft), or took over from an unreachable controller (ZooKeeper).',
  ),
  extendedFetchTimeout: gauge(
    'odradek_controller_extended_fetch_timeout_seconds',
    'The quorum fetch timeout while slowness extends it; otherwise 0.',
  ),
  extendedSessionTimeout: gauge(
    'odradek_controller_extended_session_timeout_seconds',
    'The longest broker session that late heartbeats or overload have extended; otherwise 0.',
  ),
  ignoredZnodes: gauge('odradek_controller_ignored_znodes', 'Znodes that another program wrote and that the active controller ignores.'),
  uncleanElections: counter(
    'kafka_controller_controllerstats_uncleanleaderelections_total',
    'Partition leaders that this controller elected from outside the ISR and the ELR.',
  ),
  lastUncleanElection: gauge(
    'odradek_controller_last_unclean_election_timestamp_seconds',
    'Time of the last unclean election by this controller process, or 0.',
  ),
  partialElections: counter(
    'odradek_controller_partial_elections_total',
    'Leaders of durable partitions that this controller elected without the log of a replica, because the other logs showed no loss.',
  ),
  electionsFromElr: counter(
    'kafka_controller_controllerstats_electionfromeligibleleaderreplicas_total',
    'Partition leaders that this controller elected from the ELR.',
  ),
  leaderElectionMs: quantiles(
    'kafka_controller_controllerstats_leaderelectionrateandtimems',
    'Milliseconds to commit a decision that elects partition leaders.',
  ),
  queueTimeMs: quantiles(
    'kafka_controller_controllereventmanager_eventqueuetimems',
    'Milliseconds that a request waits before the active controller handles it.',
  ),
  queueSize: gauge('kafka_controller_controllereventmanager_eventqueuesize', 'Requests that wait for a decision or for its commit.'),
}

export const quorumFamilies = {
  state: raft(
    'current_state',
    '1, with the role of this controller: leader, follower, observer, candidate, prospective, unattached or resigned.',
    ['current_state'],
  ),
  leader: raft('current_leader', 'Node id of the quorum leader, or -1.'),
  epoch: raft('current_epoch', 'Epoch of the quorum. With ZooKeeper, the controller epoch.'),
  highWatermark: raft('high_watermark', 'High watermark of the metadata log.'),
  logEndOffset: raft('log_end_offset', 'End offset of the metadata log on this controller.'),
  voters: raft('number_of_voters', 'Voters of the quorum. Absent with ZooKeeper.'),
  awaitsVoters: gauge('odradek_quorum_awaits_voters', '1 while this controller is newly formatted and waits for other voters.'),
  commitLatencyAvg: raft('commit_latency_avg', 'Average milliseconds to commit a batch, in the last 30 to 60 s; NaN without a commit.'),
  commitLatencyMax: raft('commit_latency_max', 'Maximum milliseconds to commit a batch, in the last 30 to 60 s; NaN without a commit.'),
  electionLatencyAvg: raft(
    'election_latency_avg',
    'Average milliseconds without a known leader, in the last 30 to 60 s; NaN without an election.',
  ),
  electionLatencyMax: raft(
    'election_latency_max',
    'Maximum milliseconds without a known leader, in the last 30 to 60 s; NaN without an election.',
  ),
  appendRate: raft('append_records_rate', 'Metadata records per second that this controller appends as the leader.'),
  fetchRate: raft('fetch_records_rate', 'Committed metadata records per second that this controller receives from the leader.'),
}
