import { counter, gauge, type MetricFamily } from '../family.ts'

const total = (name: string, help: string): MetricFamily => counter(`kafka_server_brokertopicmetrics_${name}_total`, help)
const byTopic = (name: string, help: string): MetricFamily => gauge(`kafka_server_brokertopicmetrics_${name}`, help, ['topic'])

/** Sizes and lags cover the partitions that the broker leads. */
export const tieredStorageFamilies = {
  uploadLagSeconds: gauge('odradek_remote_upload_lag_seconds', 'Time for which the oldest pending upload has been due.', ['topic']),
  failing: gauge('odradek_remote_partitions_failing', 'Replicas with a tiered storage problem. `odradek health` names it.', ['topic']),
  unsafe: gauge('odradek_remote_partitions_unsafe', 'Replicas whose remote records are corrupt, missing or in doubt.', ['topic']),
  damagedSegments: counter('odradek_remote_segments_damaged_total', 'Remote segments that were found corrupt or removed.'),
  uploadLagBytes: byTopic('remotecopylagbytes', 'Bytes of the closed segments that are due for upload.'),
  uploadLagSegments: byTopic('remotecopylagsegments', 'Closed segments that are due for upload.'),
  remoteBytes: byTopic('remotelogsizebytes', 'Retained bytes in remote storage. Each offset counts once.'),
  remoteSegments: byTopic('remotelogmetadatacount', 'Retained segments in remote storage.'),
  copyBytes: total('remotecopybytes', 'Bytes of uploaded segments.'),
  copyRequests: total('remotecopyrequests', 'Attempts to upload a segment.'),
  copyErrors: total('remotecopyerrors', 'Uploads that the store failed.'),
  fetchBytes: total('remotefetchbytes', 'Bytes downloaded for readers.'),
  fetchRequests: total('remotefetchrequests', 'Downloads for readers.'),
  fetchErrors: total('remotefetcherrors', 'Failed downloads for readers.'),
  deleteRequests: total('remotedeleterequests', "Requests to delete a partition's objects."),
  deleteErrors: total('remotedeleteerrors', "Failed requests to delete a partition's objects."),
  cachedBytes: gauge('odradek_remote_cache_bytes', 'Memory used by the cache of remote reads.'),
}
