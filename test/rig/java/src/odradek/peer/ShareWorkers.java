package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.FutureTask;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * KafkaShareConsumers, each on its own thread. A record's value lists the acknowledgement for each time that a worker polls it, such as
 * "RELEASE,ACCEPT"; the last one repeats. Every poll is committed, and then reported in a "deliveries" event.
 */
final class ShareWorkers {
  private static final List<FutureTask<Void>> running = new ArrayList<>();
  private static volatile boolean stopping;

  private ShareWorkers() {}

  /** {@code pauseMs}: the time that a worker spends on each poll's records before it acknowledges them. {@code closeMs}: the timeout of close. */
  static Object start(JsonNode c) {
    Properties props = new Properties();
    props.put(ConsumerConfig.BOOTSTRAP_SERVERS_CONFIG, c.get("bootstrap").asText());
    props.put(ConsumerConfig.GROUP_ID_CONFIG, c.get("group").asText());
    props.put(ConsumerConfig.SHARE_ACKNOWLEDGEMENT_MODE_CONFIG, "explicit");
    props.put(ConsumerConfig.FETCH_MAX_WAIT_MS_CONFIG, "50");
    props.putAll(Admins.strings(c.get("props")));
    var consumer = new KafkaShareConsumer<>(props, new StringDeserializer(), new StringDeserializer());
    int worker = running.size();
    var task = new FutureTask<Void>(() -> {
      try {
        consumer.subscribe(List.of(c.get("topic").asText()));
        Map<String, Integer> renewals = new HashMap<>();
        while (!stopping) work(consumer, worker, renewals, c.path("pauseMs").asLong(0));
      } finally {
        consumer.close(Duration.ofMillis(c.path("closeMs").asLong(30_000)));
      }
      return null;
    });
    running.add(task);
    new Thread(task, "share-worker-" + worker).start();
    return worker;
  }

  private static void work(KafkaShareConsumer<String, String> consumer, int worker, Map<String, Integer> renewals, long pauseMs) throws Exception {
    var records = consumer.poll(Duration.ofMillis(50));
    if (records.isEmpty()) return;
    long polledAt = System.nanoTime();
    Thread.sleep(pauseMs);
    List<Map<String, Object>> deliveries = new ArrayList<>();
    for (ConsumerRecord<String, String> record : records) {
      String id = record.partition() + "-" + record.offset();
      int count = record.deliveryCount().orElseThrow();
      String[] plan = record.value().split(",");
      // A renewed record is polled again with the same delivery count.
      var type = AcknowledgeType.valueOf(plan[Math.min(count + renewals.getOrDefault(id, 0), plan.length) - 1]);
      if (type == AcknowledgeType.RENEW) renewals.merge(id, 1, Integer::sum);
      consumer.acknowledge(record, type);
      deliveries.add(new HashMap<>(Map.of("worker", worker, "partition", record.partition(), "offset", record.offset(), "count", count, "type", type.name())));
    }
    Map<Integer, Boolean> confirmed = new HashMap<>();
    consumer.commitSync().forEach((partition, error) -> confirmed.put(partition.partition(), error.isEmpty()));
    long committedAt = System.nanoTime();
    for (var delivery : deliveries)
      delivery.putAll(Map.of("confirmed", confirmed.getOrDefault(delivery.get("partition"), false), "polledAt", polledAt / 1000, "committedAt", committedAt / 1000));
    Peer.emit(Map.of("event", "deliveries", "deliveries", deliveries));
  }

  /** Closes every worker. Throws the exception that ended one, if any. */
  static Object stop() throws Exception {
    stopping = true;
    try {
      for (var task : running) task.get();
      return running.size();
    } finally {
      running.clear();
      stopping = false;
    }
  }
}
