package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The benchmark's producer and consumer. Kafka's performance tools stop after a number of records; these loads stop after a time, so a
 * slow cluster does not prolong the run. The clients have default settings, apart from {@code clientSettings}.
 */
final class TimedLoad {
  private static final Duration POLL = Duration.ofMillis(100);
  /** A consumer rewinds before the log end, where its next fetch would wait for new records. */
  private static final double REWIND_SHARE = 0.9;
  /** The producer's greatest lead over a group, including its own buffer. It keeps the groups at the log end. */
  private static final long LEAD_BYTES_MAX = 8 << 20;
  private static final long PAUSE_NANOS = 2_000_000;

  private TimedLoad() {}

  /** A warm-up and then the measurement window, whose ends are reported as the events "measuring" and "measured". */
  private static final class Window {
    final long from;
    final long to;
    private boolean isOpen;

    Window(JsonNode c) {
      from = System.nanoTime() + (long) (c.get("warmUpSeconds").asDouble() * 1e9);
      to = from + (long) (c.get("seconds").asDouble() * 1e9);
    }

    boolean contains(long nanos) {
      return nanos >= from && nanos < to;
    }

    boolean isRunning() {
      long now = System.nanoTime();
      if (!isOpen && now >= from) {
        isOpen = true;
        Peer.emit(Map.of("event", "measuring"));
      }
      if (now >= to) Peer.emit(Map.of("event", "measured"));
      return now < to;
    }
  }

  private static Map<String, Object> settings(JsonNode c) {
    Map<String, Object> settings = new HashMap<>(Admins.strings(c.get("clientSettings")));
    settings.put("bootstrap.servers", c.get("bootstrap").asText());
    return settings;
  }

  private static KafkaProducer<byte[], byte[]> producer(Map<String, Object> settings) {
    return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
  }

  /** A consumer of all partitions, at their first offset. */
  private static KafkaConsumer<byte[], byte[]> consumer(JsonNode c) {
    var consumer = new KafkaConsumer<>(settings(c), new ByteArrayDeserializer(), new ByteArrayDeserializer());
    var partitions = consumer.partitionsFor(c.get("topic").asText()).stream().map(it -> new TopicPartition(it.topic(), it.partition())).toList();
    consumer.assign(partitions);
    for (var partition : partitions) consumer.seek(partition, 0);
    return consumer;
  }

  private static ProducerRecord<byte[], byte[]> record(JsonNode c) {
    byte[] value = new byte[c.get("recordSize").asInt()];
    new Random(1).nextBytes(value);
    return new ProducerRecord<>(c.get("topic").asText(), value);
  }

  /** Sends as fast as the producer accepts records, and counts the acknowledgements within the window. */
  static Object produce(JsonNode c) throws Exception {
    var record = record(c);
    var acknowledged = new AtomicLong();
    var failure = new AtomicReference<Exception>();
    var producer = producer(settings(c));
    try {
      producer.send(record).get();
      var window = new Window(c);
      while (window.isRunning()) {
        producer.send(record, (metadata, error) -> {
          if (error != null) failure.set(error);
          else if (window.contains(System.nanoTime())) acknowledged.incrementAndGet();
        });
      }
      if (failure.get() != null) throw failure.get();
      return Map.of("records", acknowledged.get());
    } finally {
      // Sending the 32 MiB that are still buffered could take seconds.
      producer.close(Duration.ZERO);
    }
  }

  /** The only member of a consumer group. */
  private static final class GroupReader extends Thread {
    final AtomicLong records = new AtomicLong();
    volatile boolean isStopped;
    private volatile RuntimeException failure;
    private final Map<String, Object> settings;
    private final String topic;

    GroupReader(JsonNode c, int index) {
      topic = c.get("topic").asText();
      settings = settings(c);
      settings.put("group.id", topic + "-" + index);
      settings.put("auto.offset.reset", "earliest");
    }

    @Override
    public void run() {
      try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
        consumer.subscribe(List.of(topic));
        while (!isStopped) records.addAndGet(consumer.poll(POLL).count());
      } catch (RuntimeException e) {
        failure = e;
      }
    }
  }

  private static long readByAll(List<GroupReader> readers) {
    long least = Long.MAX_VALUE;
    for (var reader : readers) {
      if (reader.failure != null) throw reader.failure;
      least = Math.min(least, reader.records.get());
    }
    return least;
  }

  /** Sends as fast as all groups read, and counts the records that reach the slowest group within the window. */
  static Object produceToGroups(JsonNode c) throws Exception {
    var record = record(c);
    long leadMax = LEAD_BYTES_MAX / record.value().length;
    var failure = new AtomicReference<Exception>();
    List<GroupReader> readers = new ArrayList<>();
    for (int index = 0; index < c.get("groups").asInt(); index++) readers.add(new GroupReader(c, index));
    var producer = producer(settings(c));
    try {
      readers.forEach(Thread::start);
      producer.send(record).get();
      while (readByAll(readers) == 0) LockSupport.parkNanos(PAUSE_NANOS);
      long sent = 1;
      long readBefore = 0;
      for (var window = new Window(c); window.isRunning();) {
        long read = readByAll(readers);
        if (!window.isOpen) readBefore = read;
        if (sent - read >= leadMax) {
          LockSupport.parkNanos(PAUSE_NANOS);
          continue;
        }
        producer.send(record, (metadata, error) -> {
          if (error != null) failure.set(error);
        });
        sent++;
      }
      if (failure.get() != null) throw failure.get();
      return Map.of("records", readByAll(readers) - readBefore);
    } finally {
      for (var reader : readers) reader.isStopped = true;
      producer.close(Duration.ZERO);
      for (var reader : readers) reader.join();
    }
  }

  /** Sends at a fixed rate. A latency counts from the time at which the record was due. */
  static Object produceAtRate(JsonNode c) throws Exception {
    var record = record(c);
    long intervalNanos = 1_000_000_000L / c.get("ratePerSecond").asLong();
    List<Double> latencies = Collections.synchronizedList(new ArrayList<>());
    var failure = new AtomicReference<Exception>();
    try (var producer = producer(settings(c))) {
      producer.send(record).get();
      var window = new Window(c);
      for (long next = System.nanoTime(); window.isRunning(); next += intervalNanos) {
        long due = next;
        while (System.nanoTime() < due) LockSupport.parkNanos(due - System.nanoTime());
        producer.send(record, (metadata, error) -> {
          if (error != null) failure.set(error);
          else if (window.contains(due)) latencies.add((System.nanoTime() - due) / 1e6);
        });
      }
    }
    if (failure.get() != null) throw failure.get();
    return Map.of("records", latencies.size(), "latencies", latencies);
  }

  /** Reads the topic again and again, and counts the records within the window. */
  static Object consume(JsonNode c) {
    try (var consumer = consumer(c)) {
      var ends = consumer.endOffsets(consumer.assignment());
      long records = 0;
      for (var window = new Window(c); window.isRunning();) {
        var polled = consumer.poll(POLL);
        if (window.contains(System.nanoTime())) records += polled.count();
        for (var partition : polled.partitions()) {
          // The no-op baseline reports an empty log and serves an endless one.
          long end = ends.get(partition);
          if (end > 0 && consumer.position(partition) >= REWIND_SHARE * end) consumer.seek(partition, 0);
        }
      }
      return Map.of("records", records);
    }
  }

  /** Sends one record at a time, without lingering, and times its arrival at a consumer. */
  static Object endToEnd(JsonNode c) throws Exception {
    var record = record(c);
    var producerSettings = settings(c);
    producerSettings.put("linger.ms", "0");
    List<Double> latencies = new ArrayList<>();
    try (var producer = producer(producerSettings); var consumer = consumer(c)) {
      roundTripMs(producer, consumer, record);
      for (var window = new Window(c); window.isRunning();) {
        boolean isMeasured = window.contains(System.nanoTime());
        double ms = roundTripMs(producer, consumer, record);
        if (isMeasured) latencies.add(ms);
      }
    }
    return Map.of("records", latencies.size(), "latencies", latencies);
  }

  private static double roundTripMs(KafkaProducer<byte[], byte[]> producer, KafkaConsumer<byte[], byte[]> consumer, ProducerRecord<byte[], byte[]> record)
      throws Exception {
    long began = System.nanoTime();
    producer.send(record).get();
    if (consumer.poll(Duration.ofSeconds(10)).isEmpty()) throw new IllegalStateException("an acknowledged record did not arrive within 10 s");
    return (System.nanoTime() - began) / 1e6;
  }
}
