package example;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Consume-transform-produce: writes exactly one invoice for each order. An error ends the program. The next run aborts the open
 * transaction and resumes at the offsets of the last committed one.
 */
public final class Invoices {
    public static void main(String[] args) {
        String bootstrap = args.length > 0 ? args[0] : "127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094";
        Map<String, Object> producerConfig = Map.of(
                ProducerConfig.BOOTSTRAP_SERVERS_CONFIG, bootstrap,
                // Each instance of an application needs its own id, and keeps it across restarts.
                ProducerConfig.TRANSACTIONAL_ID_CONFIG, "invoices-1",
                ProducerConfig.KEY_SERIALIZER_CLASS_CONFIG, StringSerializer.class,
                ProducerConfig.VALUE_SERIALIZER_CLASS_CONFIG, StringSerializer.class);
        Map<String, Object> consumerConfig = Map.of(
                ConsumerConfig.BOOTSTRAP_SERVERS_CONFIG, bootstrap,
                ConsumerConfig.GROUP_ID_CONFIG, "invoices",
                ConsumerConfig.GROUP_PROTOCOL_CONFIG, "consumer",
                ConsumerConfig.ISOLATION_LEVEL_CONFIG, "read_committed",
                ConsumerConfig.AUTO_OFFSET_RESET_CONFIG, "earliest",
                ConsumerConfig.ENABLE_AUTO_COMMIT_CONFIG, false,
                ConsumerConfig.KEY_DESERIALIZER_CLASS_CONFIG, StringDeserializer.class,
                ConsumerConfig.VALUE_DESERIALIZER_CLASS_CONFIG, StringDeserializer.class);

        try (KafkaProducer<String, String> producer = new KafkaProducer<>(producerConfig);
                KafkaConsumer<String, String> consumer = new KafkaConsumer<>(consumerConfig)) {
            producer.initTransactions(); // fences the previous run and aborts its open transaction
            consumer.subscribe(List.of("orders"));
            long written = 0;
            while (!hasCaughtUp(consumer)) {
                ConsumerRecords<String, String> orders = consumer.poll(Duration.ofMillis(200));
                if (orders.isEmpty()) continue;
                producer.beginTransaction();
                for (ConsumerRecord<String, String> order : orders) {
                    producer.send(new ProducerRecord<>("invoices", order.key(), "invoice for " + order.value()));
                }
                producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
                producer.commitTransaction();
                written += orders.count();
            }
            System.out.printf("wrote %d invoices%n", written);
        }
    }

    private static boolean hasCaughtUp(KafkaConsumer<String, String> consumer) {
        return !consumer.assignment().isEmpty()
                && consumer.assignment().stream().allMatch(partition -> consumer.currentLag(partition).orElse(1) == 0);
    }

    private Invoices() {}
}
