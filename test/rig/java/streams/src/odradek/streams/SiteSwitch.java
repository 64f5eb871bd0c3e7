package odradek.streams;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/** One role of test/system/mirroring/switches/clients.mjs. All roles of the plan share a JVM. */
public record SiteSwitch(JsonNode plan, String role) implements Runnable {
  private static final Duration POLL = Duration.ofSeconds(1);

  public static void main(String[] args) throws Exception {
    var plan = new ObjectMapper().readTree(args[0]);
    for (var role : plan.get("roles")) new Thread(new SiteSwitch(plan, role.asText())).start();
  }

  @Override
  public void run() {
    try {
      switch (role) {
        case "plain", "idempotent" -> produce();
        case "transactional" -> transact();
        case "classic" -> consume(Map.of("group.id", id()));
        case "kip848" -> consume(Map.of("group.id", id(), "group.protocol", "consumer"));
        case "assign" -> consume(Map.of());
        case "share" -> share();
        case "streams" -> count(Map.of());
        // With the default of 100 ms, a busy machine commits after every record and falls behind.
        case "streams-eos" -> count(Map.of("processing.guarantee", "exactly_once_v2", "commit.interval.ms", 1000));
        default -> throw new IllegalArgumentException("unknown role");
      }
    } catch (Exception e) {
      report("stopped", describe(e));
    }
  }

  private String id() {
    return plan.get("name").asText() + "." + role;
  }

  private void report(String event, String text) {
    System.out.println(role + " " + event + " " + text);
  }

  private static String describe(Throwable e) {
    return e.toString().replace('\n', ' ') + (e.getCause() == null ? "" : " < " + describe(e.getCause()));
  }

  private Map<String, Object> settings(Map<String, Object> own) {
    var settings = new HashMap<>(own);
    settings.put("bootstrap.servers", plan.get("bootstrap").asText());
    // With the default, a client can take five minutes to return to its bootstrap name, and its calls time out meanwhile.
    settings.put("metadata.recovery.rebootstrap.trigger.ms", 10_000);
    var login = plan.get("login");
    if (login != null) {
      settings.putAll(Map.of("security.protocol", "SASL_SSL", "sasl.mechanism", "PLAIN", "ssl.truststore.type", "PEM",
          "ssl.truststore.location", login.get("authority").asText(),
          "sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule required username=%s password=%s;"
              .formatted(login.get("username"), login.get("password"))));
    }
    return settings;
  }

  private KafkaProducer<String, String> producer(Map<String, Object> own) {
    return new KafkaProducer<>(settings(own), new StringSerializer(), new StringSerializer());
  }

  private ProducerRecord<String, String> recordAt(int sequence) {
    return new ProducerRecord<>(plan.get("produced").asText(), sequence % plan.get("partitions").asInt(), null, id() + ":" + sequence);
  }

  /** The idempotent producer does not wait for acknowledgements, so it has several batches to retry after a switch. */
  private void produce() throws InterruptedException {
    boolean isIdempotent = role.equals("idempotent");
    var producer = producer(Map.of("enable.idempotence", isIdempotent));
    for (int sequence = 0; ; sequence++) {
      var record = recordAt(sequence);
      producer.send(record, (metadata, e) -> report(e == null ? "ok" : "error", e == null ? record.value() : describe(e)));
      if (!isIdempotent) producer.flush();
      Thread.sleep(plan.get("intervalMs").asInt());
    }
  }

  private void transact() throws InterruptedException {
    var producer = producer(Map.of("transactional.id", id()));
    producer.initTransactions();
    int size = plan.get("transactionSize").asInt();
    for (int first = 0; ; first += size) {
      var values = new ArrayList<String>();
      try {
        producer.beginTransaction();
        for (int sequence = first; sequence < first + size; sequence++) {
          var record = recordAt(sequence);
          producer.send(record).get();
          values.add(record.value());
          Thread.sleep(plan.get("intervalMs").asInt());
        }
        producer.commitTransaction();
        report("ok", String.join(" ", values));
      } catch (KafkaException | ExecutionException e) {
        report("error", describe(e));
        producer.abortTransaction();
      }
    }
  }

  private void consume(Map<String, Object> own) {
    var consumer = new KafkaConsumer<>(settings(own), new StringDeserializer(), new StringDeserializer());
    String input = plan.get("input").asText();
    if (own.containsKey("group.id")) consumer.subscribe(List.of(input));
    else consumer.assign(IntStream.range(0, plan.get("partitions").asInt()).mapToObj(it -> new TopicPartition(input, it)).toList());
    while (true) consumer.poll(POLL).forEach(it -> report("ok", it.value()));
  }

  private void share() {
    var consumer = new KafkaShareConsumer<>(settings(Map.of("group.id", id())), new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(plan.get("input").asText()));
    while (true) consumer.poll(POLL).forEach(it -> report("ok", it.value()));
  }

  /** Appends to each value the number of records of its stream so far. This needs a repartition topic and a changelog. */
  private void count(Map<String, Object> own) {
    var builder = new StreamsBuilder();
    builder.<String, String>stream(plan.get("input").asText())
        .groupBy((key, value) -> value.split(":")[0])
        .aggregate(() -> "::0", (key, value, last) -> value + ":" + (Integer.parseInt(last.split(":")[2]) + 1),
            Materialized.<String, String>as(Stores.inMemoryKeyValueStore("counts")).withCachingDisabled())
        .toStream()
        .to(id());
    var settings = settings(own);
    settings.putAll(Map.of("application.id", id(), "state.dir", plan.get("stateDir").asText(),
        "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
    var streams = new KafkaStreams(builder.build(), new StreamsConfig(settings));
    streams.setUncaughtExceptionHandler(e -> {
      report("stopped", describe(e));
      return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    streams.start();
  }
}
