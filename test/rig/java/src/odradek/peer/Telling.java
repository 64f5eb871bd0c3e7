package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.clients.admin.AdminClient;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ProducerState;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;

/** Takes a snapshot of topics: ids, configuration, producers, offsets and records. All topics share one admin client and one consumer. */
final class Telling {
  private Telling() {}

  /** {@code topics}: one object per topic, with the fields that the {@code offsets} and {@code read} commands take. */
  static Object topics(JsonNode c) throws Exception {
    Map<String, Object> snapshots = new LinkedHashMap<>();
    try (AdminClient admin = Admins.open(c); var consumer = Records.reader(c)) {
      for (JsonNode one : c.get("topics")) {
        ObjectNode query = one.deepCopy();
        snapshots.put(query.get("topic").asText(), topic(admin, consumer, query));
      }
    }
    return snapshots;
  }

  private static Object topic(AdminClient admin, KafkaConsumer<String, String> consumer, ObjectNode query) throws Exception {
    String name = query.get("topic").asText();
    TopicDescription it = admin.describeTopics(List.of(name)).allTopicNames().get().get(name);
    return Map.of("topicId", it.topicId().toString(), "configs", configs(admin, name), "producers", producers(admin, it),
        "offsets", Records.offsetsWith(consumer, query), "records", Records.readWith(consumer, query));
  }

  /** The topic's own overrides, without inherited values. */
  private static Map<String, String> configs(AdminClient admin, String name) throws Exception {
    var resource = new ConfigResource(ConfigResource.Type.TOPIC, name);
    Map<String, String> own = new TreeMap<>();
    for (ConfigEntry e : admin.describeConfigs(List.of(resource)).all().get().get(resource).entries())
      if (e.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG) own.put(e.name(), e.value());
    return own;
  }

  private static List<Object> producers(AdminClient admin, TopicDescription topic) throws Exception {
    List<Object> all = new ArrayList<>();
    for (var p : topic.partitions()) {
      TopicPartition tp = new TopicPartition(topic.name(), p.partition());
      List<ProducerState> active = new ArrayList<>(admin.describeProducers(List.of(tp)).partitionResult(tp).get().activeProducers());
      active.sort(Comparator.comparingLong(ProducerState::producerId));
      for (var s : active) all.add(List.of(p.partition(), s.producerId(), s.producerEpoch(), s.lastSequence()));
    }
    return all;
  }
}
