package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The clients of one read-process-write application, with default settings. The test computes the output of each poll. */
final class Processor {
  private static KafkaProducer<String, String> producer;
  private static KafkaConsumer<String, String> consumer;
  private static ConsumerRecords<String, String> polled;

  private Processor() {}

  /** {@code name} is the group and the transactional id. */
  static Object open(JsonNode c) {
    String bootstrap = c.get("bootstrap").asText();
    String name = c.get("name").asText();
    producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap, "transactional.id", name), new StringSerializer(), new StringSerializer());
    consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", bootstrap, "group.id", name, "auto.offset.reset", "earliest",
        "enable.auto.commit", false), new StringDeserializer(), new StringDeserializer());
    producer.initTransactions();
    consumer.subscribe(List.of(c.get("topic").asText()));
    return null;
  }

  static Object poll() {
    polled = consumer.poll(Duration.ofMillis(100));
    List<Object> records = new ArrayList<>();
    polled.forEach(it -> records.add(Map.of("partition", it.partition(), "offset", it.offset(), "value", it.value())));
    return records;
  }

  /** Writes {@code records} and the offsets of the last poll in one transaction. */
  static Object transact(JsonNode c) {
    producer.beginTransaction();
    for (JsonNode it : c.get("records"))
      producer.send(new ProducerRecord<>(it.get("topic").asText(), it.get("partition").asInt(), it.get("key").asText(), it.get("value").textValue()));
    producer.sendOffsetsToTransaction(polled.nextOffsets(), consumer.groupMetadata());
    producer.flush();
    if (c.get("commit").asBoolean()) producer.commitTransaction();
    else producer.abortTransaction();
    return null;
  }

  static Object close() {
    producer.close(Duration.ZERO);
    consumer.close();
    return null;
  }
}
