import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/** Locks a file in the way Kafka locks a log directory, prints the outcome, and keeps the lock until standard input closes. */
public class HoldLock {
  public static void main(String[] args) throws Exception {
    try (FileChannel channel =
        FileChannel.open(Path.of(args[0]), StandardOpenOption.CREATE, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
      if (channel.tryLock() == null) {
        System.out.println("refused");
        return;
      }
      System.out.println("locked");
      System.in.read();
    }
  }
}
