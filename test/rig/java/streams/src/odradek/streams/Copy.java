package odradek.streams;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;

/** The role "transactions" of test/broker/clients/application.mjs. Kafka Streams does not report its commits, so a consumer does. */
public final class Copy {
  public static void main(String[] args) throws Exception {
    var plan = new ObjectMapper().readTree(args[0]);
    String bootstrap = plan.get("bootstrap").asText();
    String copied = plan.get("copied").asText();
    var builder = new StreamsBuilder();
    builder.stream(plan.get("input").asText(), Consumed.with(Serdes.String(), Serdes.String()))
        .selectKey((key, value) -> value)
        .to(copied);
    var streams = new KafkaStreams(builder.build(), new StreamsConfig(Map.of("bootstrap.servers", bootstrap,
        "application.id", plan.get("copyGroup").asText(), "processing.guarantee", "exactly_once_v2",
        // With the default of 100 ms, a busy machine commits after every record and falls behind.
        "commit.interval.ms", 2000,
        "default.key.serde", Serdes.StringSerde.class, "state.dir", plan.get("stateDir").asText())));
    streams.setStateListener((state, previous) -> {
      if (state == KafkaStreams.State.ERROR) System.out.println("transactions stopped " + state);
    });
    streams.start();

    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "isolation.level", "read_committed", "auto.offset.reset", "earliest");
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    consumer.assign(consumer.partitionsFor(copied).stream().map(it -> new TopicPartition(copied, it.partition())).toList());
    while (true) consumer.poll(Duration.ofSeconds(1)).forEach(it -> System.out.println("transactions ok " + it.value()));
  }
}
