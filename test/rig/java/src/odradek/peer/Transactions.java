package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The commands of test/rig/transaction-scenario.mjs. They use only methods that the clients of Kafka 3.9 have too. */
final class Transactions {
  private static final Duration POLL = Duration.ofMillis(100);
  private static final long TIMEOUT_MS = 60_000;
  private static final Map<String, KafkaProducer<String, String>> PRODUCERS = new HashMap<>();

  private Transactions() {}

  static KafkaProducer<String, String> open(JsonNode c, String transactionalId) {
    var settings = settings(c, "producerSettings");
    if (transactionalId != null) settings.put("transactional.id", transactionalId);
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    if (transactionalId != null) producer.initTransactions();
    return producer;
  }

  private static Map<String, Object> settings(JsonNode c, String field) {
    Map<String, Object> settings = new HashMap<>(Admins.strings(c.get(field)));
    settings.put("bootstrap.servers", c.get("bootstrap").asText());
    return settings;
  }

  private static KafkaConsumer<String, String> consumer(JsonNode c, Map<String, Object> more) {
    var settings = settings(c, "consumerSettings");
    settings.putAll(Map.of("auto.offset.reset", "earliest", "enable.auto.commit", false, "fetch.max.wait.ms", 100));
    settings.putAll(more);
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
  }

  static Object run(JsonNode c) throws Exception {
    String name = c.path("producer").asText();
    var producer = PRODUCERS.get(name);
    switch (c.get("step").asText()) {
      case "init" -> PRODUCERS.put(name, open(c, c.get("transactionalId").textValue()));
      case "begin" -> producer.beginTransaction();
      case "send" -> send(producer, c);
      case "commit" -> producer.commitTransaction();
      case "abort" -> producer.abortTransaction();
      case "close" -> PRODUCERS.remove(name).close(Duration.ZERO);
      case "transform" -> transform(c);
      case "read" -> {
        return read(c);
      }
      default -> throw new IllegalArgumentException("unknown step " + c.get("step"));
    }
    return true;
  }

  private static void send(KafkaProducer<String, String> producer, JsonNode c) throws Exception {
    List<Future<?>> sent = new ArrayList<>();
    for (JsonNode it : c.get("records")) sent.add(producer.send(new ProducerRecord<>(c.get("topic").asText(), it.get(0).asInt(), null, it.get(1).asText())));
    for (var it : sent) it.get();
  }

  /** Polls until it has {@code count} records, and then once more, so that surplus records show. */
  private static List<ConsumerRecord<String, String>> poll(KafkaConsumer<String, String> consumer, int count) {
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    long deadline = System.currentTimeMillis() + TIMEOUT_MS;
    while (records.size() < count && System.currentTimeMillis() < deadline) consumer.poll(POLL).forEach(records::add);
    consumer.poll(POLL).forEach(records::add);
    return records;
  }

  private static Object read(JsonNode c) {
    String topic = c.get("topic").asText();
    try (var consumer = consumer(c, Map.of("isolation.level", c.get("isolation").asText()))) {
      consumer.assign(consumer.partitionsFor(topic).stream().map(it -> new TopicPartition(topic, it.partition())).toList());
      return poll(consumer, c.get("count").asInt()).stream().map(it -> List.of(it.partition(), it.value())).toList();
    }
  }

  private static void transform(JsonNode c) {
    try (var producer = open(c, c.get("transactionalId").asText());
        var consumer = consumer(c, Map.of("isolation.level", "read_committed", "group.id", c.get("group").asText()))) {
      consumer.subscribe(List.of(c.get("from").asText()));
      var records = poll(consumer, c.get("count").asInt());
      producer.beginTransaction();
      Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
      for (var it : records) {
        producer.send(new ProducerRecord<>(c.get("to").asText(), it.partition(), null, it.value().toUpperCase(Locale.ROOT)));
        offsets.put(new TopicPartition(it.topic(), it.partition()), new OffsetAndMetadata(it.offset() + 1));
      }
      producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
      producer.flush();
      if (c.get("commit").asBoolean()) producer.commitTransaction();
      else producer.abortTransaction();
    }
  }
}
