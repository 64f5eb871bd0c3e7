package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The application of the Java client. test/broker/clients/application.mjs defines the roles, the plan and the output. */
public record FailoverApplication(JsonNode plan) {
    private static final Duration POLL = Duration.ofSeconds(1);

    public static void main(String[] args) throws Exception {
        var application = new FailoverApplication(new ObjectMapper().readTree(args[0]));
        for (String role : List.of("keyed", "keyless")) start(role, () -> application.produce(role));
        start("consumer", application::consume);
        start("transactions", application::keepCopying);
    }

    private static void start(String role, Callable<Void> loop) {
        new Thread(() -> {
            try {
                loop.call();
            } catch (Exception error) {
                System.out.println(role + " stopped " + error);
            }
        }).start();
    }

    private String text(String field) {
        return plan.get(field).asText();
    }

    private KafkaProducer<String, String> producer(Map<String, Object> more) {
        var settings = new HashMap<>(more);
        settings.putAll(Map.of("bootstrap.servers", text("bootstrap"), "acks", "all"));
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    private KafkaConsumer<String, String> consumer(String group, boolean autoCommit) {
        Map<String, Object> settings = Map.of("bootstrap.servers", text("bootstrap"), "group.id", group, "auto.offset.reset", "earliest",
            "enable.auto.commit", autoCommit);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(text("input")));
        return consumer;
    }

    private Void produce(String role) throws InterruptedException {
        var producer = producer(Map.of());
        int callSize = plan.get("callSize").asInt();
        for (int first = 0; ; first += callSize) {
            var values = IntStream.range(first, first + callSize).mapToObj(it -> role + ":" + it).toList();
            var records = values.stream().map(it -> new ProducerRecord<>(text("produced"), role.equals("keyed") ? it : null, it));
            try {
                for (var sent : records.map(producer::send).toList()) sent.get();
                System.out.println(role + " ok " + String.join(" ", values));
            } catch (ExecutionException error) {
                System.out.println(role + " error " + error);
            }
            Thread.sleep(plan.get("intervalMs").asLong());
        }
    }

    private Void consume() {
        var consumer = consumer(text("group"), true);
        while (true) consumer.poll(POLL).forEach(it -> System.out.println("consumer ok " + it.value()));
    }

    private Void keepCopying() throws InterruptedException {
        while (true) {
            try (var producer = producer(Map.of("transactional.id", text("transactionalId")));
                 var consumer = consumer(text("copyGroup"), false)) {
                producer.initTransactions();
                copy(producer, consumer);
            } catch (KafkaException error) {
                System.out.println("transactions error " + error);
            }
        }
    }

    private void copy(KafkaProducer<String, String> producer, KafkaConsumer<String, String> consumer) throws InterruptedException {
        while (true) {
            Thread.sleep(plan.get("intervalMs").asLong());
            var records = consumer.poll(POLL);
            if (records.isEmpty()) continue;
            var values = new ArrayList<String>();
            records.forEach(it -> values.add(it.value()));
            producer.beginTransaction();
            for (String value : values) producer.send(new ProducerRecord<>(text("copied"), value, value));
            producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
            producer.commitTransaction();
            System.out.println("transactions ok " + String.join(" ", values));
        }
    }
}
