package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.ByteArrayInputStream;
import java.io.FileOutputStream;
import java.nio.charset.StandardCharsets;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The commands of the tests in test/network/security. */
final class Secured {
  private static final Duration POLL = Duration.ofMillis(100);
  private static final long TIMEOUT_MS = 60_000;

  private Secured() {}

  /** Writes a JKS file from PEM text: a key store if the command has an RSA key, otherwise a trust store. */
  static Object writeKeyStore(JsonNode c) throws Exception {
    var pem = new ByteArrayInputStream(c.get("certificate").asText().getBytes(StandardCharsets.US_ASCII));
    var chain = CertificateFactory.getInstance("X.509").generateCertificates(pem).toArray(new Certificate[0]);
    var store = KeyStore.getInstance("JKS");
    store.load(null, null);
    if (c.has("key")) {
      byte[] der = Base64.getMimeDecoder().decode(c.get("key").asText().replaceAll("-----[A-Z ]+-----", ""));
      var key = KeyFactory.getInstance("RSA").generatePrivate(new PKCS8EncodedKeySpec(der));
      store.setKeyEntry("key", key, c.get("keyPassword").asText().toCharArray(), chain);
    } else {
      store.setCertificateEntry("authority", chain[0]);
    }
    try (var out = new FileOutputStream(c.get("file").asText())) {
      store.store(out, c.get("password").asText().toCharArray());
    }
    return true;
  }

  private static KafkaProducer<String, String> producer(JsonNode c) {
    return new KafkaProducer<>(new HashMap<>(Admins.strings(c.get("settings"))), new StringSerializer(), new StringSerializer());
  }

  private static KafkaConsumer<String, String> consumer(JsonNode c, long offset) {
    Map<String, Object> settings = new HashMap<>(Admins.strings(c.get("settings")));
    settings.put("fetch.max.wait.ms", 100);
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    var partition = new TopicPartition(c.get("topic").asText(), 0);
    consumer.assign(List.of(partition));
    consumer.seek(partition, offset);
    return consumer;
  }

  /** Produces one record, and returns the value that a consumer reads at its offset. */
  static Object roundTrip(JsonNode c) throws Exception {
    long offset;
    var producer = producer(c);
    try {
      offset = producer.send(new ProducerRecord<>(c.get("topic").asText(), c.get("value").asText())).get().offset();
    } finally {
      producer.close(Duration.ZERO);
    }
    try (var consumer = consumer(c, offset)) {
      return consumer.poll(Duration.ofMillis(TIMEOUT_MS)).iterator().next().value();
    }
  }

  /** Produces and consumes consecutive numbers in an empty topic until both clients have re-authenticated often enough. */
  static Object reauthenticate(JsonNode c) throws Exception {
    var failure = new AtomicReference<Exception>();
    var values = new ArrayList<String>();
    int sent = 0;
    long deadline = System.currentTimeMillis() + TIMEOUT_MS;
    try (var producer = producer(c); var consumer = consumer(c, 0)) {
      while (System.currentTimeMillis() < deadline && failure.get() == null) {
        String metric = "successful-reauthentication-total";
        if (Math.min(total(producer.metrics(), metric), total(consumer.metrics(), metric)) < c.get("times").asInt()) {
          for (int i = 0; i < 100; i++) {
            producer.send(new ProducerRecord<>(c.get("topic").asText(), Integer.toString(sent++)), (metadata, e) -> failure.compareAndSet(null, e));
          }
        } else if (values.size() >= sent) {
          break;
        }
        consumer.poll(POLL).forEach(record -> values.add(record.value()));
      }
      if (failure.get() != null) throw failure.get();
      int inOrder = 0;
      while (inOrder < values.size() && values.get(inOrder).equals(Integer.toString(inOrder))) inOrder++;
      return Map.of("sent", sent, "received", values.size(), "inOrder", inOrder, "retries", total(producer.metrics(), "record-retry-total"),
          "clients", List.of(authentications(producer.metrics()), authentications(consumer.metrics())));
    }
  }

  private static Map<String, Double> authentications(Map<MetricName, ? extends Metric> metrics) {
    return Map.of("succeeded", total(metrics, "successful-reauthentication-total"), "failed", total(metrics, "failed-reauthentication-total"));
  }

  private static double total(Map<MetricName, ? extends Metric> metrics, String name) {
    return metrics.entrySet().stream().filter(it -> it.getKey().name().equals(name)).mapToDouble(it -> (double) it.getValue().metricValue()).sum();
  }
}
