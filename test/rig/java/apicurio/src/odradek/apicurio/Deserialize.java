package odradek.apicurio;

import io.apicurio.registry.serde.SerdeConfig;
import io.apicurio.registry.serde.avro.AvroKafkaDeserializer;
import io.apicurio.registry.serde.jsonschema.JsonSchemaKafkaDeserializer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Prints the first value of a topic as JSON, through Apicurio's deserializer. Arguments: BOOTSTRAP REGISTRY_URL avro|json TOPIC */
public final class Deserialize {
  public static void main(String[] args) {
    Map<String, Object> config = Map.of(
        "bootstrap.servers", args[0],
        "auto.offset.reset", "earliest",
        "key.deserializer", StringDeserializer.class,
        "value.deserializer", args[2].equals("avro") ? AvroKafkaDeserializer.class : JsonSchemaKafkaDeserializer.class,
        SerdeConfig.REGISTRY_URL, args[1],
        // Confluent's wire format: the value starts with a content id of four bytes.
        SerdeConfig.ENABLE_CONFLUENT_ID_HANDLER, true,
        SerdeConfig.USE_ID, "contentId",
        SerdeConfig.ENABLE_HEADERS, false);
    try (var consumer = new KafkaConsumer<String, Object>(config)) {
      consumer.assign(List.of(new TopicPartition(args[3], 0)));
      System.out.println(consumer.poll(Duration.ofSeconds(60)).iterator().next().value());
    }
    // The registry client has threads that are not daemons.
    System.exit(0);
  }
}
