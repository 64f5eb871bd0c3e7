package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.FutureTask;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/**
 * The benchmark's transactional producers. Each has its own thread and commits one transaction after another, with one record for each
 * partition. An error ends the load, because the client retries every error that a healthy cluster or a failover may return.
 */
final class TransactionLoad {
  private static final long START_NANOS = System.nanoTime();
  private static final List<FutureTask<List<double[]>>> TASKS = new ArrayList<>();
  private static final List<KafkaProducer<String, String>> PRODUCERS = new ArrayList<>();
  private static volatile boolean stopped;

  private TransactionLoad() {}

  /** The clock of the reported times, in milliseconds. */
  static double now() {
    return (System.nanoTime() - START_NANOS) / 1e6;
  }

  static Object start(JsonNode c) {
    stopped = false;
    TASKS.clear();
    PRODUCERS.clear();
    String topic = c.get("topic").asText();
    int partitions = c.get("partitions").asInt();
    String value = "x".repeat(c.get("recordSize").asInt());
    for (JsonNode id : c.get("transactionalIds")) PRODUCERS.add(Transactions.open(c, id.asText()));
    for (var producer : PRODUCERS) {
      var task = new FutureTask<>(() -> commitUntilStopped(producer, topic, partitions, value));
      TASKS.add(task);
      new Thread(task).start();
    }
    return true;
  }

  private static List<double[]> commitUntilStopped(KafkaProducer<String, String> producer, String topic, int partitions, String value) {
    List<double[]> times = new ArrayList<>();
    // The last transaction begins after the stop, so it proves that commits work at the end.
    for (boolean isLast = false; !isLast;) {
      isLast = stopped;
      double began = now();
      producer.beginTransaction();
      for (int partition = 0; partition < partitions; partition++) producer.send(new ProducerRecord<>(topic, partition, null, value));
      producer.commitTransaction();
      times.add(new double[] {began, now()});
    }
    return times;
  }

  /** Returns the begin and commit time of every transaction, and the producers' totals of requests and of retried records. */
  static Object stop() throws Exception {
    stopped = true;
    List<double[]> times = new ArrayList<>();
    for (var task : TASKS) times.addAll(task.get());
    Map<String, Double> totals = new TreeMap<>(Map.of("request-total", 0.0, "record-retry-total", 0.0));
    for (var producer : PRODUCERS) {
      producer.metrics().forEach((name, metric) -> {
        if (name.group().equals("producer-metrics")) totals.computeIfPresent(name.name(), (key, sum) -> sum + (Double) metric.metricValue());
      });
      producer.close();
    }
    return Map.of("times", times, "requests", totals.get("request-total"), "retries", totals.get("record-retry-total"));
  }
}
