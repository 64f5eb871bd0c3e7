package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * An idempotent producer with acks=all and otherwise default settings. It sends one record to each of its partitions every few
 * milliseconds, regardless of the cluster's state. The values of each partition are the sequence 0, 1, 2 and so on. Each acknowledgement is
 * reported as {@code [partition, sequence, ackMicros, offset]}, timed by System.nanoTime, which on Linux is the clock of Node's
 * process.hrtime. Finally, {@link #verify} reads everything back.
 */
final class Load {
  private static Load current;

  private final JsonNode command;
  private final String topic;
  private final int[] partitions;
  private final long intervalNanos;
  private final KafkaProducer<String, String> producer;
  private final ConcurrentLinkedQueue<long[]> unreported = new ConcurrentLinkedQueue<>();
  /** The acknowledged offset, by partition and sequence. */
  private final Map<Integer, Map<Long, Long>> acknowledged = new HashMap<>();
  private final Map<Integer, Long> sent = new HashMap<>();
  private final Map<String, Integer> errors = new ConcurrentHashMap<>();
  private final Thread sender;
  private final Thread reporter;
  private volatile boolean stopping;
  private volatile boolean stopped;

  private Load(JsonNode c) {
    command = c;
    topic = c.get("topic").asText();
    partitions = new int[c.get("partitions").size()];
    for (int i = 0; i < partitions.length; i++) {
      partitions[i] = c.get("partitions").get(i).asInt();
      acknowledged.put(partitions[i], new ConcurrentHashMap<>());
      sent.put(partitions[i], 0L);
    }
    intervalNanos = c.get("intervalMs").asLong() * 1_000_000;
    producer = Records.producer(c);
    producer.partitionsFor(topic);
    sender = new Thread(this::send, "load-sender");
    reporter = new Thread(this::reportAcks, "load-reporter");
  }

  static Object start(JsonNode c) {
    current = new Load(c);
    current.reporter.start();
    current.sender.start();
    return Map.of("nowMicros", System.nanoTime() / 1000);
  }

  private void send() {
    long next = System.nanoTime();
    while (!stopping) {
      for (int partition : partitions) sendOne(partition);
      next += intervalNanos;
      long now = System.nanoTime();
      if (next < now) next = now; // send() blocked; do not catch up with a burst
      while (!stopping && System.nanoTime() < next) LockSupport.parkNanos(next - System.nanoTime());
    }
  }

  private void sendOne(int partition) {
    long sequence = sent.get(partition);
    sent.put(partition, sequence + 1);
    try {
      producer.send(new ProducerRecord<>(topic, partition, null, Long.toString(sequence)), (at, error) -> {
        long now = System.nanoTime() / 1000;
        if (error != null) {
          failed(error);
        } else {
          acknowledged.get(partition).put(sequence, at.offset());
          unreported.add(new long[] {partition, sequence, now, at.offset()});
        }
      });
    } catch (RuntimeException error) {
      failed(error);
    }
  }

  private void failed(Exception error) {
    errors.merge(error.getClass().getSimpleName() + ": " + error.getMessage(), 1, Integer::sum);
    Peer.emit(Map.of("event", "sendError", "error", String.valueOf(error)));
  }

  private void reportAcks() {
    while (!stopped || !unreported.isEmpty()) {
      List<long[]> acks = new ArrayList<>();
      for (long[] ack = unreported.poll(); ack != null; ack = unreported.poll()) acks.add(ack);
      if (!acks.isEmpty()) Peer.emit(Map.of("event", "acks", "acks", acks));
      LockSupport.parkNanos(5_000_000);
    }
  }

  /** Stops sending and waits for every outstanding acknowledgement. */
  static Object stop() throws Exception {
    Load it = current;
    it.stopping = true;
    it.sender.join();
    it.producer.flush();
    it.producer.close();
    it.stopped = true;
    it.reporter.join();
    long acks = it.acknowledged.values().stream().mapToLong(Map::size).sum();
    long sends = it.sent.values().stream().mapToLong(Long::longValue).sum();
    return Map.of("sent", sends, "acknowledged", acks, "errors", it.errors);
  }

  /**
   * Reads every partition from the start and counts violations. lost: acknowledged but missing. doubled: stored more than once. disordered:
   * stored after a greater sequence. misplaced: stored at an offset other than the acknowledged one. gaps: missing offsets.
   */
  static Object verify() {
    Load it = current;
    Map<Integer, long[]> offsets = new HashMap<>();
    long[] n = new long[6];
    List<String> examples = new ArrayList<>();
    Map<String, Object> epochs = new LinkedHashMap<>();
    Map<Integer, Map<Integer, Long>> firstOfEpoch = new HashMap<>();
    for (int p : it.partitions) {
      long[] at = new long[it.sent.get(p).intValue()];
      Arrays.fill(at, -1);
      offsets.put(p, at);
      firstOfEpoch.put(p, new java.util.TreeMap<>());
    }
    Map<Integer, Long> previous = new HashMap<>();
    Map<Integer, Long> nextOffset = new HashMap<>();
    try (var consumer = Records.consumer(it.command.deepCopy())) {
      for (int p : it.partitions) {
        var one = ((com.fasterxml.jackson.databind.node.ObjectNode) it.command.deepCopy()).put("partition", p);
        Records.readAll(consumer, one, r -> {
          n[0]++;
          long sequence = Long.parseLong(r.value());
          if (nextOffset.getOrDefault(p, 0L) != r.offset()) n[5]++;
          nextOffset.put(p, r.offset() + 1);
          long[] at = offsets.get(p);
          if (at[(int) sequence] >= 0) {
            n[1]++;
            note(examples, "duplicated " + new TopicPartition(it.topic, p) + " sequence " + sequence + " at " + at[(int) sequence] + " and " + r.offset());
          } else if (sequence < previous.getOrDefault(p, -1L)) {
            n[2]++;
            note(examples, "reordered " + new TopicPartition(it.topic, p) + " sequence " + sequence + " after " + previous.get(p) + " at " + r.offset());
          }
          at[(int) sequence] = r.offset();
          previous.put(p, sequence);
          r.leaderEpoch().ifPresent(e -> firstOfEpoch.get(p).putIfAbsent(e, sequence));
        });
      }
    }
    for (int p : it.partitions) {
      it.acknowledged.get(p).forEach((sequence, offset) -> {
        long found = offsets.get(p)[sequence.intValue()];
        if (found < 0) {
          n[3]++;
          note(examples, "lost " + new TopicPartition(it.topic, p) + " sequence " + sequence + " acknowledged at " + offset);
        } else if (offset >= 0 && found != offset) {
          n[4]++;
          note(examples, "misplaced " + new TopicPartition(it.topic, p) + " sequence " + sequence + " acknowledged at " + offset + " read at " + found);
        }
      });
      epochs.put(String.valueOf(p), firstOfEpoch.get(p));
    }
    return Map.of("read", n[0], "doubled", n[1], "disordered", n[2], "lost", n[3], "misplaced", n[4], "gaps", n[5], "firstOfEpoch", epochs, "examples", examples);
  }

  private static void note(List<String> examples, String text) {
    if (examples.size() < 20) examples.add(text);
  }
}
