package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** The benchmark's share consumers. Each has its own thread, and accepts the records of a poll with its next poll. */
final class ShareLoad {
  private static final Duration POLL = Duration.ofMillis(100);
  /** After a broker was killed, close() would wait for its default of 30 s. */
  private static final Duration CLOSE = Duration.ofSeconds(1);
  private static final List<FutureTask<Void>> TASKS = new ArrayList<>();
  /** The time and the number of records of each poll that returned some. */
  private static final List<double[]> DELIVERIES = new ArrayList<>();
  private static volatile boolean paused;
  private static volatile boolean stopped;

  private ShareLoad() {}

  static Object start(JsonNode c) {
    stopped = false;
    paused = false;
    TASKS.clear();
    DELIVERIES.clear();
    Map<String, Object> settings = new HashMap<>(Admins.strings(c.get("consumerSettings")));
    settings.put("bootstrap.servers", c.get("bootstrap").asText());
    settings.put("group.id", c.get("group").asText());
    for (int count = 0; count < c.get("consumers").asInt(); count++) {
      var task = new FutureTask<>(() -> consume(settings, c.get("topic").asText(), c.get("pollPauseMs").asLong()));
      TASKS.add(task);
      new Thread(task).start();
    }
    return true;
  }

  private static Void consume(Map<String, Object> settings, String topic, long pollPauseMs) throws InterruptedException {
    var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    try {
      consumer.subscribe(List.of(topic));
      while (!stopped) {
        int count = paused ? 0 : consumer.poll(POLL).count();
        if (count > 0) {
          synchronized (DELIVERIES) {
            DELIVERIES.add(new double[] {TransactionLoad.now(), count});
          }
        }
        if (paused || pollPauseMs > 0) Thread.sleep(Math.max(1, pollPauseMs));
      }
    } finally {
      consumer.close(CLOSE);
    }
    return null;
  }

  static Object pause(JsonNode c) {
    paused = c.get("paused").asBoolean();
    return true;
  }

  /** Returns the current time and the deliveries since the last call. Throws the error of a consumer that has failed. */
  static Object take() throws Exception {
    for (var task : TASKS) if (task.isDone()) task.get();
    synchronized (DELIVERIES) {
      var deliveries = List.copyOf(DELIVERIES);
      DELIVERIES.clear();
      return Map.of("now", TransactionLoad.now(), "deliveries", deliveries);
    }
  }

  static Object stop() throws Exception {
    stopped = true;
    for (var task : TASKS) task.get();
    return true;
  }
}
