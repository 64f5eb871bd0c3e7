import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.zip.CRC32;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.utils.internals.BufferSupplier;

/**
 * Reads batches as a consumer does (CompletedFetch). Each input line is a batch in base64. Each output line is the CRC-32 of the batch's
 * records, or "!" and the error.
 */
public class ConsumerRead {
    public static void main(String[] args) throws Exception {
        var buffers = BufferSupplier.create();
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.US_ASCII));
        var out = new StringBuilder();
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            try {
                out.append(checksum(ByteBuffer.wrap(Base64.getDecoder().decode(line)), buffers));
            } catch (Throwable error) {
                while (error.getCause() != null) error = error.getCause();
                out.append('!').append(error.toString().replaceAll("\\s+", " "));
            }
            out.append('\n');
        }
        System.out.print(out);
    }

    private static long checksum(ByteBuffer bytes, BufferSupplier buffers) {
        var crc = new CRC32();
        for (RecordBatch batch : MemoryRecords.readableRecords(bytes).batches()) {
            batch.ensureValid();
            try (var records = batch.streamingIterator(buffers)) {
                while (records.hasNext()) add(crc, records.next());
            }
        }
        return crc.getValue();
    }

    private static void add(CRC32 crc, Record record) {
        record.ensureValid();
        add(crc, text(record.offset() + " " + record.timestamp()));
        add(crc, record.key());
        add(crc, record.value());
        for (Header header : record.headers()) {
            add(crc, text(header.key()));
            add(crc, header.value() == null ? null : ByteBuffer.wrap(header.value()));
        }
    }

    private static void add(CRC32 crc, ByteBuffer field) {
        crc.update(text((field == null ? -1 : field.remaining()) + ":"));
        if (field != null) crc.update(field);
    }

    private static ByteBuffer text(String text) {
        return ByteBuffer.wrap(text.getBytes(StandardCharsets.UTF_8));
    }
}
