package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Producers and group consumers that report their progress. test/broker/outages/clients.mjs defines the argument and the output. */
public final class OutageProbe {
    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
        JsonNode plan = new ObjectMapper().readTree(args[0]);
        for (JsonNode client : plan.get("clients")) {
            new Thread(() -> produce(plan, client)).start();
            new Thread(() -> consume(plan, client)).start();
        }
    }

    private static Properties properties(JsonNode plan, JsonNode client) {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", plan.get("bootstrap").asText());
        client.get("settings").properties().forEach(it -> properties.put(it.getKey(), it.getValue().asText()));
        return properties;
    }

    private static void produce(JsonNode plan, JsonNode client) {
        String name = client.get("name").asText();
        var producer = new KafkaProducer<>(properties(plan, client), new StringSerializer(), new StringSerializer());
        for (long sequence = 0; ; sequence++) {
            for (int partition = 0; partition < plan.get("partitions").asInt(); partition++) {
                String value = name + " write " + partition + " " + sequence + " " + System.currentTimeMillis();
                producer.send(new ProducerRecord<>(name, partition, null, value), (metadata, error) -> {
                    if (error == null) System.out.println(value);
                });
            }
            LockSupport.parkNanos(plan.get("intervalMs").asLong() * 1_000_000);
        }
    }

    private static void consume(JsonNode plan, JsonNode client) {
        Properties properties = properties(plan, client);
        properties.put("group.id", client.get("group").asText());
        var consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(client.get("name").asText()));
        while (true) {
            for (var record : consumer.poll(Duration.ofMillis(100))) {
                System.out.println(client.get("name").asText() + " read " + record.partition() + " " + record.offset());
            }
        }
    }
}
