import java.io.BufferedOutputStream;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecord;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordSerde;

/**
 * Decodes and re-encodes __consumer_offsets records with Kafka's GroupCoordinatorRecordSerde. Each input line is a key and a value in hex,
 * separated by a tab, with "-" for a tombstone. Each output line has the key's class, the value's version or "-", and the re-encoded key
 * and value. A failure is printed as "!" and the exception.
 */
public class RecordSerde {
    private static final HexFormat HEX = HexFormat.of();

    public static void main(String[] args) throws Exception {
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var out = new PrintStream(new BufferedOutputStream(System.out, 1 << 16), false, StandardCharsets.UTF_8);
        var serde = new GroupCoordinatorRecordSerde();
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] parts = line.split("\t", -1);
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
