import java.io.BufferedOutputStream;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecord;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordSerde;
import org.apache.kafka.coordinator.share.ShareCoordinatorRecordSerde;

/**
 * Decodes and re-encodes records of __consumer_offsets or __share_group_state with Kafka's serdes. Each input line has a key and a value in
 * hex, with "-" for a tombstone, and the coordinator ("group" or "share"), separated by tabs. Each output line has the key's class, the
 * value's version or "-", and the re-encoded key and value. A failure is printed as "!" and the exception.
 */
public class RecordSerde {
    private static final HexFormat HEX = HexFormat.of();

    public static void main(String[] args) throws Exception {
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var out = new PrintStream(new BufferedOutputStream(System.out, 1 << 16), false, StandardCharsets.UTF_8);
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] parts = line.split("\t", -1);
            var serde = parts[2].equals("share") ? new ShareCoordinatorRecordSerde() : new GroupCoordinatorRecordSerde();
            try {
                CoordinatorRecord record = serde.deserialize(bytes(parts[0]), bytes(parts[1]));
                String version = record.value() == null ? "-" : Short.toString(record.value().version());
                out.println(String.join("\t", record.key().getClass().getSimpleName(), version,
                    hex(serde.serializeKey(record)), hex(serde.serializeValue(record))));
            } catch (Throwable t) {
                out.println("!" + t.toString().replaceAll("\\s+", " "));
            }
        }
        out.flush();
    }

    private static ByteBuffer bytes(String hex) {
        return hex.equals("-") ? null : ByteBuffer.wrap(HEX.parseHex(hex));
    }

    private static String hex(byte[] bytes) {
        return bytes == null ? "-" : HEX.formatHex(bytes);
    }
}
