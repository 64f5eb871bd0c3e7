package odradek.peer;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * One idempotent producer that lives until its input ends. The argument is the bootstrap address. Each input line is a topic and values, separated by
 * spaces. The values go to partition 0. The output is one line of JSON: the delivery errors.
 */
public final class LongLivedProducer {
  private LongLivedProducer() {}

  public static void main(String[] args) throws Exception {
    // Small batches, so that several are in flight.
    Map<String, Object> props = Map.of("bootstrap.servers", args[0], "batch.size", 100, "linger.ms", 0, "delivery.timeout.ms", 60000);
    var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    try (var producer = new KafkaProducer<>(props, new StringSerializer(), new StringSerializer())) {
      for (String line = in.readLine(); line != null; line = in.readLine()) {
        List<String> values = new ArrayList<>(List.of(line.split(" ")));
        String topic = values.remove(0);
        List<String> errors = new CopyOnWriteArrayList<>();
        for (String value : values) {
          producer.send(new ProducerRecord<>(topic, 0, null, value), (metadata, error) -> {
            if (error != null) errors.add(error.toString());
          });
        }
        producer.flush();
        Peer.emit(errors);
      }
    }
  }
}
