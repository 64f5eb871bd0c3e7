import java.io.BufferedOutputStream;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.coordinator.transaction.TransactionConfig;
import kafka.coordinator.transaction.TransactionCoordinator;
import kafka.coordinator.transaction.TransactionMarkerChannelManager;
import kafka.coordinator.transaction.TransactionStateManager;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.TransactionResult;
import org.apache.kafka.common.utils.internals.LogContext;
import org.apache.kafka.common.utils.internals.ProducerIdAndEpoch;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.coordinator.transaction.TransactionLog;
import org.apache.kafka.coordinator.transaction.TransactionMetadata;
import org.apache.kafka.coordinator.transaction.TransactionState;
import org.apache.kafka.coordinator.transaction.TxnTransitMetadata;
import org.apache.kafka.server.common.RequestLocal;
import org.apache.kafka.server.common.TransactionVersion;
import scala.Function1;
import scala.Option;
import scala.runtime.BoxedUnit;

/**
 * Runs Kafka's TransactionCoordinator over a log in memory. The argument is the wall-clock time. Each input line has these tab-separated
 * fields: transaction.version, the stored key and value in hex ("-" for no value), the last producer epoch, the request, its producer id
 * and its epoch. Each output line lists the response, the markers and the written records. An exception is printed as "!" and its text.
 */
public class Transitions {
    private static final HexFormat HEX = HexFormat.of();
    private static final String ID = "id";
    private static final long NEXT_PRODUCER_ID = 200;
    private static final List<String> RECORDS = new ArrayList<>();
    private static final List<String> MARKERS = new ArrayList<>();
    private static TransactionVersion level;
    private static TxnTransitMetadata completion;
    private static String response;

    public static void main(String[] args) throws Exception {
        var out = new PrintStream(new BufferedOutputStream(System.out, 1 << 16), false);
        // Kafka logs errors to standard output
        System.setOut(System.err);
        Time time = fixedTime(Long.parseLong(args[0]));
        var config = new TransactionConfig(604_800_000, 900_000, 1, (short) 1, 1 << 20, 1 << 20, 1, 10_000, 3_600_000, false, 30_000);
        var states = new TransactionStateManager(1, null, null, null, config, time, new Metrics()) {
            @Override
            public TransactionVersion transactionVersionLevel() {
                return level;
            }

            @Override
            public int partitionFor(String transactionalId) {
                return 0;
            }

            @Override
            public void appendTransactionToLog(String transactionalId, int coordinatorEpoch, TxnTransitMetadata metadata,
                    Function1<Errors, BoxedUnit> callback, Function1<Errors, Object> retryOnError, RequestLocal local) {
                write(getTransactionState(transactionalId).toOption().get().get().transactionMetadata(), metadata);
                callback.apply(Errors.NONE);
            }
        };
        var brokerConfig = new KafkaConfig(Map.of("process.roles", "broker", "node.id", "1", "controller.listener.names", "CONTROLLER",
            "controller.quorum.voters", "2@127.0.0.1:1"), false);
        // The sender thread is never started and has no network client.
        var markers = new TransactionMarkerChannelManager(brokerConfig, null, null, states, time) {
            @Override
            public void addTxnMarkersToSend(int coordinatorEpoch, TransactionResult result, TransactionMetadata metadata, TxnTransitMetadata next) {
                MARKERS.add(result + " " + metadata.producerId() + ":" + metadata.producerEpoch() + " version "
                    + metadata.clientTransactionVersion().featureLevel());
                completion = next;
            }
        };
        var coordinator = new TransactionCoordinator(config, null, () -> () -> NEXT_PRODUCER_ID, states, markers, time, new LogContext());

        var in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] fields = line.split("\t");
            level = TransactionVersion.fromFeatureLevel(Short.parseShort(fields[0]));
            RECORDS.clear();
            MARKERS.clear();
            completion = null;
            response = "-";
            try {
                var loaded = new ConcurrentHashMap<String, TransactionMetadata>();
                states.transactionMetadataCache().clear();
                states.addLoadedTransactionsToCache(0, 1, loaded);
                if (!fields[2].equals("-")) {
                    var metadata = ((TransactionLog.TxnRecord) TransactionLog.read(bytes(fields[1]), bytes(fields[2]))).metadata();
                    metadata.setLastProducerEpoch(Short.parseShort(fields[3]));
                    loaded.put(ID, metadata);
                    boolean commits = metadata.state() == TransactionState.PREPARE_COMMIT;
                    if (commits || metadata.state() == TransactionState.PREPARE_ABORT)
                        markers.addTxnMarkersToSend(1, TransactionResult.forId(commits), metadata, metadata.prepareComplete(time.milliseconds()));
                }
                handle(coordinator, fields[4], Long.parseLong(fields[5]), Short.parseShort(fields[6]));
                if (completion != null) write(loaded.get(ID), completion);
                out.println(String.join("\t", response, String.join(",", MARKERS), String.join(",", RECORDS), "."));
            } catch (RuntimeException e) {
                out.println("!" + e.toString().replaceAll("\\s+", " "));
            }
        }
        out.flush();
    }

    private static void handle(TransactionCoordinator coordinator, String request, long producerId, short epoch) {
        var local = RequestLocal.noCaching();
        var version = request.endsWith("2") ? TransactionVersion.TV_2 : TransactionVersion.TV_0;
        var partitions = Set.of(new TopicPartition("t", request.contains("Other") ? 6 : 0));
        if (request.equals("init")) {
            Option<ProducerIdAndEpoch> expected = Option.apply(producerId == -1 ? null : new ProducerIdAndEpoch(producerId, epoch));
            coordinator.handleInitProducerId(ID, 30_000, false, false, expected, it -> respond(it.error(), it.producerId(), it.producerEpoch()), local);
        } else if (request.equals("timeout")) {
            coordinator.abortTimedOutTransactions(transaction -> (error, nextId, nextEpoch) -> BoxedUnit.UNIT);
        } else if (request.startsWith("verify")) {
            coordinator.handleVerifyPartitionsInTransaction(ID, producerId, epoch, partitions, it -> respond(
                Errors.forCode(it.topicResults().iterator().next().resultsByPartition().iterator().next().partitionErrorCode()), -1, -1));
        } else if (request.startsWith("add")) {
            coordinator.handleAddPartitionsToTransaction(ID, producerId, epoch, partitions, error -> respond(error, -1, -1), version, local);
        } else {
            coordinator.handleEndTransaction(ID, producerId, epoch, TransactionResult.forId(request.startsWith("commit")), version,
                (error, nextId, nextEpoch) -> respond(error, (Long) nextId, (Short) nextEpoch), local);
        }
    }

    private static BoxedUnit respond(Errors error, long producerId, int epoch) {
        response = producerId == -1 ? error.name() : error.name() + " " + producerId + ":" + epoch;
        return BoxedUnit.UNIT;
    }

    private static void write(TransactionMetadata metadata, TxnTransitMetadata next) {
        RECORDS.add(HEX.formatHex(TransactionLog.keyToBytes(ID)) + " " + HEX.formatHex(TransactionLog.valueToBytes(next, level)) + " "
            + next.lastProducerEpoch());
        metadata.completeTransitionTo(next);
    }

    private static ByteBuffer bytes(String hex) {
        return ByteBuffer.wrap(HEX.parseHex(hex));
    }

    private static Time fixedTime(long now) {
        return new Time() {
            public long milliseconds() {
                return now;
            }

            public long nanoseconds() {
                return 0;
            }

            public void sleep(long ms) {
                throw new UnsupportedOperationException();
            }

            public void waitObject(Object monitor, java.util.function.Supplier<Boolean> condition, long deadlineMs) {
                throw new UnsupportedOperationException();
            }
        };
    }
}
