// The responses in which Odradek deliberately differs from Kafka. docs/reference/compatibility.md lists those that users notice.

/** A pattern for the request's name, the part of Kafka's response that differs, and its replacement. */
const differences = [
  // Requests from a broker that is not registered, or that holds no replica
  [/^broker: Fetch v\d+ as a follower/, /NOT_LEADER_OR_FOLLOWER/g, 'FENCED_LEADER_EPOCH'],
  [/^controller: AlterPartition v/, 'NONE', 'STALE_BROKER_EPOCH'],
  [/^controller: AssignReplicasToDirs/, 'STALE_BROKER_EPOCH', 'BROKER_ID_NOT_REGISTERED'],
  // The response waits for the new topic.
  [/Metadata v12 with automatic creation/, 'UNKNOWN_TOPIC_OR_PARTITION', 'NONE [NONE] id'],
  // No id is generated for a topic that is only validated.
  [/CreateTopics v7 to validate/, ' id,', ','],
  // The id of a denied topic is not disclosed. Entries are sorted by their text.
  [
    /AlterShareGroupOffsets/,
    /(?<=^NONE \[).*(?=\]$)/,
    (entries) =>
      entries
        .replace(/id\((\S+)\)(?= \[TOPIC_AUTH)/g, '$1')
        .split(', ')
        .sort()
        .join(', '),
  ],
  // An unusable code in an ACL or filter fails only its entry.
  [/createAcls \[\{"\w+":[01]\},/, /.+/, '[INVALID_REQUEST, NONE]'],
  [/createAcls \[\{"resourcePatternType":2\}/, /.+/, '[INVALID_REQUEST]'],
  [/describeAcls \{"\w+":0\}/, /.+/, 'INVALID_REQUEST []'],
  [/deleteAcls \[\{"\w+":0\}/, /.+/, '[INVALID_REQUEST []]'],
  [/"no-password"/, 'UNKNOWN_SERVER_ERROR', 'UNACCEPTABLE_CREDENTIAL'],
  // A refused change stores nothing.
  [/describeClientQuotas/, /, \[user twice\] \[.*?\]/g, ''],
  [/(create|renew|expire)DelegationToken/, / 0(?! bytes)/g, ' -1'],
]

/** The response that Odradek must give. @param {string} request @param {(request: string) => string} kafkaResponseTo */
export function withDeliberateDifferences(request, kafkaResponseTo) {
  // Kafka's controllers advertise this API but fail every request. Odradek's respond like a broker.
  const kafkaResponse = kafkaResponseTo(request.replace(/^controller(?=: DescribeUserScramCredentials)/, 'broker'))
  return differences
    .filter(([pattern]) => pattern.test(request))
    .reduce((response, [, part, replacement]) => response.replace(part, replacement), kafkaResponse)
}
