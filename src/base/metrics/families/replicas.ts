import { counter, gauge } from '../family.ts'

const manager = 'kafka_server_replicamanager'
const partition = ['topic', 'partition']

export const replicaFamilies = {
  partitions: gauge(`${manager}_partitioncount`, 'Open replicas on this broker.'),
  leaders: gauge(`${manager}_leadercount`, 'Partitions that this broker leads.'),
  underReplicated: gauge(`${manager}_underreplicatedpartitions`, 'Leader partitions whose ISR is smaller than the replication factor.'),
  underMinIsr: gauge(`${manager}_underminisrpartitioncount`, 'Leader partitions whose ISR is smaller than min.insync.replicas.'),
  atMinIsr: gauge(`${manager}_atminisrpartitioncount`, 'Leader partitions whose ISR has exactly min.insync.replicas members.'),
  offlineReplicas: gauge(`${manager}_offlinereplicacount`, 'Replicas that are assigned to this broker but are not open.'),
  reassigning: gauge(`${manager}_reassigningpartitions`, 'Leader partitions that are being reassigned.'),
  isrShrinks: counter(`${manager}_isrshrinks_total`, 'Times that the ISR of a leader partition shrank.'),
  isrExpands: counter(`${manager}_isrexpands_total`, 'Times that the ISR of a leader partition grew.'),
  failedIsrUpdates: counter(`${manager}_failedisrupdates_total`, 'ISR changes that the controller rejected or did not respond to.'),
  maxLag: gauge('kafka_server_replicafetchermanager_maxlag', 'The largest lag of a follower on this broker, in offsets.', ['clientId']),
  followerLag: gauge(
    'kafka_server_fetcherlagmetrics_consumerlag',
    "Offsets between a follower's log end and the last high watermark that its leader sent.",
    ['clientId', ...partition],
  ),
  partitionUnderReplicated: gauge(
    'kafka_cluster_partition_underreplicated',
    '1 on the leader of an under-replicated partition.',
    partition,
  ),
  partitionUnderMinIsr: gauge('kafka_cluster_partition_underminisr', '1 on the leader of a partition below its minimum ISR.', partition),
  partitionAtMinIsr: gauge('kafka_cluster_partition_atminisr', '1 on the leader of a partition at its minimum ISR.', partition),
  partitionIsr: gauge('kafka_cluster_partition_insyncreplicascount', 'The size of the ISR; 0 on followers.', partition),
  partitionReplicas: gauge('kafka_cluster_partition_replicascount', 'The replication factor; 0 on followers.', partition),
  partitionStableLag: gauge(
    'kafka_cluster_partition_laststableoffsetlag',
    'Offsets that open transactions withhold from read_committed consumers.',
    partition,
  ),
}
