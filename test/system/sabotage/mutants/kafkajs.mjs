// Bugs in the workarounds that keep kafkajs from losing records, or from delivering aborted ones.
const detectors = [{ test: 'broker/cluster-tests/clients/kafkajs-gateway.test.ts' }]
const edit = (file, find, replace) => ({
  edits: [{ file: `broker/client-workarounds/kafkajs/${file}.ts`, find, replace }],
  detectors,
})

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const kafkajsMutants = [
  {
    name: 'a kafkajs producer gets a gateway only after its first write',
    history: 'Odradek 0.8.0 and Kafka: a retry skips the broker that has acknowledged another part of the call',
    rule: 'CL-2',
    ...edit('gateway', '&& mayBePlainProducer(connection)', "&& connection.role === 'plain'"),
  },
  {
    name: 'a kafkajs gateway acknowledges a batch that no leader has',
    history: 'Hypothetical: a forwarded request without a response counts as a success',
    rule: 'CL-2',
    ...edit('produce-forwarder', '?.result ?? notLeader(batch.index)', '?.result ?? { index: batch.index, errorCode: ErrorCode.NONE }'),
  },
  {
    name: 'a kafkajs gateway forwards a batch that its client may not write',
    history: "Hypothetical: the leader sees only the broker's principal",
    rule: 'C-2',
    ...edit('produce-forwarder', 'accessOf(context).has(apis.produce.rules.topic, topic) ? leader : config.nodeId', 'leader'),
  },
  {
    name: "a kafkajs gateway stores a part of an idempotent producer's request",
    history: 'Hypothetical: the retry gives the same sequence numbers to other records',
    rule: 'CL-1',
    ...edit('gateway', 'hasProducerId(firstBatch) ? refuseProduce(request)', 'hasProducerId(firstBatch) ? next(request, context)'),
  },
  {
    name: 'a kafkajs gateway forwards acks=all as acks=1',
    history: 'Hypothetical: the leader then accepts the batch below the minimum ISR',
    rule: 'CL-2',
    ...edit('produce-forwarder', 'transactionalId: null, acks: request.acks,', 'transactionalId: null, acks: 1,'),
  },
  {
    name: "a kafkajs gateway spreads a producer's requests over connections",
    history: 'Hypothetical: a later request overtakes an earlier one',
    rule: 'CL-3',
    edits: [
      { file: 'broker/channels/broker-channel.ts', find: 'destination.connections.find((it) => it.senders.has(sender)) ?? ', replace: '' },
    ],
    detectors,
  },
  {
    name: 'a kafkajs gateway that has passed its producer on stays listed',
    history: 'Hypothetical: the producer alternates between two gateways, and a call overtakes an earlier one',
    rule: 'CL-3',
    ...edit('gateway-choice', 'unfenced.filter((it) => it !== self)', 'unfenced'),
    detectors: [{ test: 'broker/client-workarounds/kafkajs/gateway-choice.test.ts' }],
  },
  {
    name: "a client with a kafkajs gateway's client id has no quota",
    history: 'Hypothetical: any client can choose that id',
    rule: 'C-2',
    edits: [
      {
        file: 'network/server/throttling/request-throttle.ts',
        find: 'this.isExempt = (isNodeRequest(request, context) || isBrokerWrite) &&',
        replace: 'this.isExempt = isKafkajsGatewayClientId(context.clientId) || (isNodeRequest(request, context) || isBrokerWrite) &&',
      },
    ],
    detectors,
  },
  {
    name: 'kafkajs gets the batches of aborted transactions',
    history: 'Odradek 0.8.0 and Kafka: kafkajs delivers a record of the second of two overlapping aborted transactions',
    rule: 'T-2',
    edits: [{ file: 'broker/replicas/without-aborted.ts', find: "if (!('aborted' in read)) return read", replace: 'return read' }],
    detectors: [{ test: 'broker/replicas/without-aborted.test.ts' }],
  },
]
