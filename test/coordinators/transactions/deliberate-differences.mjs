// The responses in which Odradek deliberately differs from Kafka. docs/reference/compatibility.md lists those that users notice.
import assert from 'node:assert/strict'

/** A commit in the epoch of an aborted transaction (KAFKA-20785). */
const lateCommit = [/^EndTxn v5 .* commit => INVALID_TXN_STATE/, 'PRODUCER_FENCED -1/-1']

/** InitProducerId of a fenced producer leaves the ongoing transaction alone. */
const staleEpochBump = [
  [/^DescribeTransactions/, '[@ NONE Ongoing P1/2 timeout=600000 start=set [@-0]]'],
  [/PrepareAbort/, null],
  [/CompleteAbort/, null],
]

/**
 * By sequence: a pattern for one line of Kafka's transcript, Odradek's response to that request (null if the line is absent), and optionally
 * the transaction versions at which they differ.
 */
const differences = {
  // The request resembles that of kafkajs, which gets no aborted batch.
  'Fetch and ListOffsets in every version': [
    [/^Fetch v11 /, 'NONE hw=3 lso=2 aborted=[] [0: P1/0 ABORT C+-2 attributes=48 sequence=-1 time=0, 1: P1/0 ABORT C]'],
  ],
  // The response includes the log's offsets.
  'Fetch and ListOffsets with interleaved transactions': [[/=> OFFSET_OUT_OF_RANGE/, 'OFFSET_OUT_OF_RANGE hw=6 lso=1 aborted=null []']],
  // Batches are validated before the coordinator is asked, so a refused batch starts no transaction.
  'Produce with a batch that no transaction may contain (classic client)': [
    [/control=true/, 'INVALID_RECORD offset=-1'],
    [/topic="__consumer_offsets"/, 'INVALID_TOPIC_EXCEPTION offset=-1'],
    [/^Produce v11 -1\//, 'INVALID_RECORD offset=-1'],
  ],
  'Produce with a batch that no transaction may contain (KIP-890 client)': [
    [/^Produce v12 -1\//, 'INVALID_RECORD offset=-1'],
    [/^DescribeTransactions/, '[@ NONE Empty P1/0 timeout=600000 start=-1 []]'],
    [/Ongoing P1\/0 \[@-0\]/, null],
    [/Ongoing P1\/0 \[__consumer_offsets-0, @-0\]/, null],
  ],
  // Kafka remembers the sequence number of the refused retry, and then refuses the producer's correct next batch.
  'a delayed retry of a batch after its transaction': [[/=> OUT_OF_ORDER_SEQUENCE_NUMBER/, 'NONE offset=2']],
  // The timeout has fenced the producer, as in any other epoch.
  'a transaction times out in the last epoch (classic client)': [[/UNKNOWN_SERVER_ERROR/, 'PRODUCER_FENCED -1/-1', [0, 1]]],
  'a transaction times out in the last epoch (KIP-890 client)': [[/UNKNOWN_SERVER_ERROR/, 'PRODUCER_FENCED -1/-1', [1]], lateCommit],
  'a transaction times out (KIP-890 client)': [lateCommit],
  'InitProducerId with a stale epoch in a transaction (classic client)': staleEpochBump,
  'InitProducerId with a stale epoch in a transaction (KIP-890 client)': staleEpochBump,
  'abort in the last epoch (KIP-890 client)': [lateCommit],
  'duplicate and delayed requests after abort (KIP-890 client)': [lateCommit],
}

/** The transcript that Odradek must produce. @param {string} sequence @param {number} level @param {string[]} kafkaLines */
export function withDeliberateDifferences(sequence, level, kafkaLines) {
  const lines = [...kafkaLines]
  for (const [pattern, response, levels = [level]] of differences[sequence] ?? []) {
    if (!levels.includes(level)) continue
    const index = lines.findIndex((line) => pattern.test(line))
    assert.ok(index >= 0, `no recorded line matches ${pattern}; update deliberate-differences.mjs`)
    if (response === null) lines.splice(index, 1)
    else lines[index] = `${lines[index].split(' => ')[0]} => ${response}`
  }
  return lines
}
