import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.protocol.Errors;

/** Prints the name and code of each Kafka error, and whether it is retriable. */
public final class ErrorTable {
  public static void main(String[] args) {
    for (Errors error : Errors.values())
      System.out.println(error.name() + " " + error.code() + " " + (error.exception() instanceof RetriableException));
  }
}
