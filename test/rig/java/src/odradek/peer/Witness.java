package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Verifying stock clients that record their operations as a history (src/sim/history/ndjson.ts): an idempotent producer with acks=all, a
 * reader of all partitions, and the only member of a group, which commits its positions and fetches them back. Times come from
 * System.nanoTime, which all processes of a Linux machine share.
 *
 * <p>The input line {@code {"bootstrap", "topic", "partitions", "group"}} starts a round, and {@code {"stop": true}} ends it. The program
 * then waits for all pending operations and prints {@code {"type": "stopped"}}. It exits when its standard input ends.
 */
public final class Witness {
  private static final AtomicLong IDS = new AtomicLong();
  private static final Duration POLL = Duration.ofMillis(100);
  private static final Duration TIMEOUT = Duration.ofSeconds(5);
  private static final long SEND_EVERY_MS = 20;
  private static final long COMMIT_EVERY_NANOS = 100_000_000;
  private static final int POLLS_PER_LIST = 16;

  private final String bootstrap;
  private final String topic;
  private final String group;
  private final List<TopicPartition> partitions = new ArrayList<>();
  private final List<Thread> threads;
  private volatile boolean stopping;

  private Witness(JsonNode c) {
    bootstrap = c.get("bootstrap").asText();
    topic = c.get("topic").asText();
    group = c.get("group").asText();
    for (int p = 0; p < c.get("partitions").asInt(); p++) partitions.add(new TopicPartition(topic, p));
    threads = List.of(new Thread(this::produce), new Thread(this::read), new Thread(new Member()));
    threads.forEach(Thread::start);
  }

  public static void main(String[] args) throws Exception {
    var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    Witness round = null;
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      JsonNode c = Peer.JSON.readTree(line);
      if (!c.has("stop")) round = new Witness(c);
      else if (round != null) {
        round.stopping = true;
        for (Thread thread : round.threads) thread.join();
        Peer.emit(Map.of("type", "stopped"));
      }
    }
    Runtime.getRuntime().halt(0);
  }

  // ── Lines of the history

  private static Map<String, Object> line(String type, long id, Object... pairs) {
    Map<String, Object> line = new LinkedHashMap<>(Map.of("type", type, "id", id, "t", System.nanoTime() / 1e6));
    for (int i = 0; i < pairs.length; i += 2) line.put((String) pairs[i], pairs[i + 1]);
    return line;
  }

  private static long invoke(String process, String f, Object... pairs) {
    long id = IDS.incrementAndGet();
    Map<String, Object> line = line("invoke", id, pairs);
    line.put("process", process);
    line.put("f", f);
    Peer.emit(line);
    return id;
  }

  private static void end(String type, long id, Object... pairs) {
    Peer.emit(line(type, id, pairs));
  }

  /** Records an unknown outcome: despite the client's error, the broker may have applied the operation or may still do so. */
  private static void unknown(long id, Exception e) {
    end("info", id, "error", e.getClass().getSimpleName() + ": " + e.getMessage());
  }

  private static String key(TopicPartition tp) {
    return tp.topic() + "-" + tp.partition();
  }

  private static List<Object> positions(Map<TopicPartition, Long> offsets) {
    List<Object> positions = new ArrayList<>();
    offsets.forEach((tp, offset) -> positions.add(List.of(key(tp), offset)));
    return positions;
  }

  private static List<Object> polled(Iterable<ConsumerRecord<String, String>> records) {
    List<Object> polls = new ArrayList<>();
    for (var r : records) {
      Object value = r.value().chars().allMatch(Character::isDigit) ? (Object) Long.valueOf(r.value()) : r.value();
      polls.add(List.of(key(new TopicPartition(r.topic(), r.partition())), value, r.offset()));
    }
    return polls;
  }

  // ── The clients

  private Properties props(Object... pairs) {
    var props = new Properties();
    props.put("bootstrap.servers", bootstrap);
    // A client that waits the default 30 s for a paused node would miss most of the round.
    props.put("request.timeout.ms", "1500");
    for (int i = 0; i < pairs.length; i += 2) props.put(pairs[i], pairs[i + 1]);
    return props;
  }

  private KafkaConsumer<String, String> consumer(Object... pairs) {
    var props = props(pairs);
    props.put("enable.auto.commit", "false");
    props.put("auto.offset.reset", "earliest");
    props.put("isolation.level", "read_committed");
    return new KafkaConsumer<>(props, new StringDeserializer(), new StringDeserializer());
  }

  private void produce() {
    try (var producer = new KafkaProducer<>(props("acks", "all"), new StringSerializer(), new StringSerializer())) {
      for (long n = 0; !stopping; n++) {
        for (TopicPartition tp : partitions) {
          String value = "java-" + n;
          long id = invoke("java-producer", "send", "sends", List.of(List.of(key(tp), value)));
          producer.send(new ProducerRecord<>(topic, tp.partition(), null, value), (at, e) -> {
            if (e != null) unknown(id, e);
            else end("ok", id, "offsets", List.of(at.offset()));
          });
        }
        pause(SEND_EVERY_MS);
      }
    }
  }

  private void read() {
    try (var consumer = consumer()) {
      consumer.assign(partitions);
      end("ok", invoke("java-reader", "assign", "keys", partitions.stream().map(Witness::key).toList()));
      for (int polls = 1; !stopping; polls++) {
        long id = invoke("java-reader", "poll");
        try {
          end("ok", id, "polls", polled(consumer.poll(POLL)));
        } catch (RuntimeException e) {
          unknown(id, e);
        }
        if (polls % POLLS_PER_LIST == 0) list(consumer);
      }
    }
  }

  private void list(KafkaConsumer<String, String> consumer) {
    long id = invoke("java-reader", "list", "keys", partitions.stream().map(Witness::key).toList());
    try {
      end("ok", id, "positions", positions(consumer.endOffsets(partitions, TIMEOUT)));
    } catch (RuntimeException e) {
      unknown(id, e);
    }
  }

  /** The group's only member: it consumes its assignment, commits, and fetches the committed offsets. */
  private final class Member implements Runnable, ConsumerRebalanceListener {
    private final KafkaConsumer<String, String> consumer = consumer("group.id", group);
    private final TreeSet<String> moved = new TreeSet<>();
    /** The next offset of each partition that was read since the last commit. */
    private final Map<TopicPartition, Long> next = new HashMap<>();

    @Override
    public void run() {
      Peer.emit(Map.of("type", "client", "process", "java-member", "group", group, "reportsRebalances", true));
      consumer.subscribe(List.of(topic), this);
      end("ok", invoke("java-member", "subscribe", "keys", partitions.stream().map(Witness::key).toList()));
      long committedAt = System.nanoTime();
      while (!stopping) {
        poll();
        if (next.isEmpty() || System.nanoTime() - committedAt < COMMIT_EVERY_NANOS) continue;
        commit();
        committedAt = System.nanoTime();
      }
      consumer.close();
    }

    private void poll() {
      long id = invoke("java-member", "poll");
      try {
        var records = consumer.poll(POLL);
        for (var r : records) next.put(new TopicPartition(r.topic(), r.partition()), r.offset() + 1);
        end("ok", id, "polls", polled(records), "rebalanced", List.copyOf(moved));
      } catch (RuntimeException e) {
        end("info", id, "error", e.getClass().getSimpleName() + ": " + e.getMessage(), "rebalanced", List.copyOf(moved));
      }
      moved.clear();
    }

    private void commit() {
      Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
      next.forEach((tp, offset) -> offsets.put(tp, new OffsetAndMetadata(offset)));
      int generation = consumer.groupMetadata().generationId();
      long id = invoke("java-member", "commit", "group", group, "generation", generation, "positions", positions(next));
      try {
        consumer.commitSync(offsets, TIMEOUT);
        end("ok", id);
      } catch (RuntimeException e) {
        unknown(id, e);
      }
      next.clear();
      committed(offsets.keySet());
    }

    private void committed(Collection<TopicPartition> which) {
      long id = invoke("java-member", "committed", "group", group, "keys", which.stream().map(Witness::key).toList());
      try {
        Map<TopicPartition, Long> found = new HashMap<>();
        consumer.committed(new HashSet<>(which), TIMEOUT).forEach((tp, it) -> found.put(tp, it == null ? -1 : it.offset()));
        end("ok", id, "positions", positions(found));
      } catch (RuntimeException e) {
        unknown(id, e);
      }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> given) {
      for (TopicPartition tp : given) moved.add(key(tp));
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> lost) {
      for (TopicPartition tp : lost) moved.add(key(tp));
      next.keySet().removeAll(lost);
    }
  }

  private static void pause(long ms) {
    try {
      Thread.sleep(ms);
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }
}
