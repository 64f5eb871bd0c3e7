package odradek.peer;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Checks the observations of {@link Pipeline}'s clients, in each partition:
 *
 * <ul>
 * <li>Value n is acknowledged at offset n.
 * <li>The group receives the values in order, each at one offset. A record is delivered again only if its offset was not committed.
 * <li>A fetched offset is at least the highest one that was committed before the fetch began.
 * <li>In the end, both topics hold every value once.
 * </ul>
 */
final class PipelineChecker {
  private static final int MESSAGES_MAX = 20;

  /** The highest offsets whose commit was confirmed, by partition. */
  final long[] transformerOffsets;
  final long[] readerOffsets;
  private final long[] acknowledged;
  /** The offset of each delivered value, by partition. */
  private final List<List<Long>> delivered = new ArrayList<>();
  private final List<String> violations = new ArrayList<>();
  private final List<String> invalidTxnStates = new ArrayList<>();
  private final Map<String, Integer> recoverableErrors = new TreeMap<>();
  /** The time of the last success, by client and partition. */
  private final Map<String, Map<Integer, Long>> lastSuccessMs = new HashMap<>();
  private final Map<String, Long> longestGapMs = new TreeMap<>();
  private long sent;
  private long transactions;
  private long offsetFetches;

  PipelineChecker(int partitions) {
    transformerOffsets = new long[partitions];
    readerOffsets = new long[partitions];
    acknowledged = new long[partitions];
    for (int i = 0; i < partitions; i++) delivered.add(new ArrayList<>());
  }

  synchronized long nextValue() {
    return sent++;
  }

  synchronized long[] copyOf(long[] offsets) {
    return offsets.clone();
  }

  synchronized void violation(String message) {
    if (violations.size() < MESSAGES_MAX) violations.add(message);
  }

  synchronized void onInvalidTxnState(String message) {
    invalidTxnStates.add(message);
  }

  synchronized void onRecoverableError(String message) {
    if (recoverableErrors.size() < MESSAGES_MAX || recoverableErrors.containsKey(message)) recoverableErrors.merge(message, 1, Integer::sum);
  }

  synchronized void onAcknowledged(int partition, long offset, long value) {
    if (offset != value) violation("partition " + partition + " acknowledged value " + value + " at offset " + offset);
    acknowledged[partition]++;
    onSuccess("produce", partition);
  }

  synchronized void onTransactionCommitted(Map<Integer, Long> offsets) {
    transactions++;
    onCommitted("transaction", transformerOffsets, offsets);
  }

  synchronized void onOffsetsCommitted(Map<Integer, Long> offsets) {
    onCommitted("consume", readerOffsets, offsets);
  }

  private void onCommitted(String client, long[] known, Map<Integer, Long> offsets) {
    offsets.forEach((partition, offset) -> {
      if (offset < known[partition]) violation(client + ": partition " + partition + " resumed below the committed offset " + known[partition]);
      known[partition] = Math.max(known[partition], offset);
      onSuccess(client, partition);
    });
  }

  synchronized void onDelivered(int partition, long offset, long value) {
    List<Long> offsets = delivered.get(partition);
    String record = "output partition " + partition + " delivered value " + value + " at offset " + offset;
    if (value == offsets.size()) offsets.add(offset);
    else if (value > offsets.size()) violation(record + " before value " + offsets.size());
    else if (offsets.get((int) value) != offset) violation(record + " and at offset " + offsets.get((int) value));
    if (offset < readerOffsets[partition]) violation(record + ", below the committed offset " + readerOffsets[partition]);
  }

  synchronized void onOffsetsFetched(String group, long[] before, Map<Integer, Long> fetched) {
    offsetFetches += fetched.size();
    fetched.forEach((partition, offset) -> {
      if (offset < before[partition]) violation("the offset of " + group + " in partition " + partition + " moved back from " + before[partition] + " to " + offset);
    });
  }

  synchronized void onReadBack(String partition, List<Long> values) {
    if (values.size() != sent) violation(partition + " holds " + values.size() + " records instead of " + sent);
    for (int i = 0; i < values.size(); i++) {
      if (values.get(i) == i) continue;
      violation(partition + " holds value " + values.get(i) + " in place of " + i);
      return;
    }
  }

  private void onSuccess(String client, int partition) {
    long now = System.nanoTime() / 1_000_000;
    Long last = lastSuccessMs.computeIfAbsent(client, key -> new HashMap<>()).put(partition, now);
    if (last != null) longestGapMs.merge(client, now - last, Math::max);
  }

  synchronized void resetGaps() {
    longestGapMs.clear();
  }

  /** The number of values that the group has received and committed. */
  private long consumed(int partition) {
    List<Long> offsets = delivered.get(partition);
    int count = offsets.size();
    while (count > 0 && offsets.get(count - 1) >= readerOffsets[partition]) count--;
    return count;
  }

  /** The counts of values are those of the slowest partition. */
  synchronized Map<String, Object> status() {
    long consumed = Long.MAX_VALUE;
    for (int partition = 0; partition < delivered.size(); partition++) consumed = Math.min(consumed, consumed(partition));
    return Map.of("sent", sent, "acknowledged", Arrays.stream(acknowledged).min().orElseThrow(),
        "transformed", Arrays.stream(transformerOffsets).min().orElseThrow(), "consumed", consumed, "transactions", transactions,
        "offsetFetches", offsetFetches, "gapsMs", new TreeMap<>(longestGapMs), "violations", List.copyOf(violations),
        "recoverableErrors", new TreeMap<>(recoverableErrors), "invalidTxnStates", List.copyOf(invalidTxnStates));
  }
}
