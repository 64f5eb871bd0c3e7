package example;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A worker queue: three workers of a share group take jobs from one partition. A job that fails is retried. The broker moves a job to a
 * dead-letter topic if a worker rejects it, or if it fails too often.
 */
public final class Workers {
    private static final int WORKERS = 3;
    private static final int JOBS = 100;
    private static final int DELIVERY_LIMIT = 3;
    /** Fails on its first delivery only. */
    private static final String FLAKY = "job 7";
    /** Fails on every delivery. */
    private static final String FAILING = "job 13";
    /** Can never succeed, so a retry is pointless. */
    private static final String MALFORMED = "job 42";

    private final String bootstrap;
    /** Each run has its own topics and group, so that it sees only its own jobs. */
    private final String topic = "jobs-" + UUID.randomUUID().toString().substring(0, 8);
    private final String deadLetterTopic = "dlq." + topic;
    private final String group = topic + "-workers";
    private final Set<String> completed = ConcurrentHashMap.newKeySet();
    private volatile boolean stopping;

    private Workers(String bootstrap) {
        this.bootstrap = bootstrap;
    }

    public static void main(String[] args) throws Exception {
        new Workers(args.length > 0 ? args[0] : "127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094").run();
    }

    private void run() throws Exception {
        createQueue();
        submitJobs();
        ExecutorService threads = Executors.newFixedThreadPool(WORKERS);
        List<Future<?>> workers = new ArrayList<>();
        for (int i = 0; i < WORKERS; i++) workers.add(threads.submit(this::work));
        try {
            printDeadLetters(workers);
        } finally {
            stopping = true;
            threads.shutdown();
        }
        for (Future<?> worker : workers) worker.get();
        System.out.printf("completed %d of %d jobs%n", completed.size(), JOBS);
    }

    private void createQueue() throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
            NewTopic deadLetters = new NewTopic(deadLetterTopic, 1, (short) 3).configs(Map.of("errors.deadletterqueue.group.enable", "true"));
            admin.createTopics(List.of(new NewTopic(topic, 1, (short) 3), deadLetters)).all().get();
            List<AlterConfigOp> settings = List.of(
                    set("share.auto.offset.reset", "earliest"),
                    set("share.delivery.count.limit", String.valueOf(DELIVERY_LIMIT)),
                    set("errors.deadletterqueue.topic.name", deadLetterTopic),
                    // Without this, a dead letter has only the headers that locate the original record.
                    set("errors.deadletterqueue.copy.record.enable", "true"));
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), settings)).all().get();
        }
    }

    private static AlterConfigOp set(String name, String value) {
        return new AlterConfigOp(new ConfigEntry(name, value), AlterConfigOp.OpType.SET);
    }

    private void submitJobs() throws Exception {
        try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer())) {
            List<Future<?>> sent = new ArrayList<>();
            for (int i = 0; i < JOBS; i++) sent.add(producer.send(new ProducerRecord<>(topic, "job " + i)));
            for (Future<?> acknowledgement : sent) acknowledgement.get();
        }
        System.out.printf("submitted %d jobs to %s%n", JOBS, topic);
    }

    private void work() {
        Map<String, Object> config = Map.of(
                "bootstrap.servers", bootstrap,
                "group.id", group,
                "share.acknowledgement.mode", "explicit",
                // Take at most five jobs at a time, even from a larger batch, and leave the rest to the other workers.
                "share.acquire.mode", "record_limit",
                "max.poll.records", 5);
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (!stopping) {
                for (ConsumerRecord<String, String> job : consumer.poll(Duration.ofMillis(200))) consumer.acknowledge(job, process(job));
                // A job whose acknowledgement fails is delivered again, so processing must be idempotent.
                consumer.commitSync().forEach((partition, error) -> error.ifPresent(e -> System.err.println("not acknowledged: " + e)));
            }
        }
    }

    private AcknowledgeType process(ConsumerRecord<String, String> job) {
        int attempt = job.deliveryCount().orElseThrow();
        if (job.value().equals(MALFORMED)) return AcknowledgeType.REJECT;
        if (job.value().equals(FAILING) || (job.value().equals(FLAKY) && attempt == 1)) return AcknowledgeType.RELEASE;
        if (attempt > 1) System.out.printf("%s succeeded on attempt %d%n", job.value(), attempt);
        completed.add(job.value());
        return AcknowledgeType.ACCEPT;
    }

    /** Reads the dead-letter topic with an ordinary consumer, until every job is completed or dead, or a worker has failed. */
    private void printDeadLetters(List<Future<?>> workers) {
        try (var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", bootstrap), new StringDeserializer(), new StringDeserializer())) {
            List<TopicPartition> partitions = List.of(new TopicPartition(deadLetterTopic, 0));
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            Set<String> dead = ConcurrentHashMap.newKeySet();
            while (completed.size() + dead.size() < JOBS && workers.stream().noneMatch(Future::isDone)) {
                for (ConsumerRecord<String, String> letter : consumer.poll(Duration.ofMillis(200))) {
                    dead.add(letter.value());
                    System.out.printf("dead letter: %s, delivery count %s: %s%n", letter.value(), header(letter, "delivery.count"), header(letter, "message"));
                }
            }
        }
    }

    private static String header(ConsumerRecord<?, ?> letter, String name) {
        return new String(letter.headers().lastHeader("__dlq.errors." + name).value(), StandardCharsets.UTF_8);
    }
}
