package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.ByteArrayOutputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.utils.internals.Exit;

/** Runs the main methods of Kafka's tools in this process. Captures their output, and turns their exit into an exception. */
final class Tools {
  private Tools() {}

  /** A redirectable System.out or System.err. It is installed only once, because Scala caches the first stream that it sees. */
  private static final class Switch extends OutputStream {
    private final OutputStream fallback;
    private volatile ByteArrayOutputStream capture;

    Switch(OutputStream fallback) {
      this.fallback = fallback;
    }

    private OutputStream target() {
      var now = capture;
      return now == null ? fallback : now;
    }

    @Override
    public void write(int b) throws java.io.IOException {
      target().write(b);
    }

    @Override
    public void write(byte[] b, int off, int len) throws java.io.IOException {
      target().write(b, off, len);
    }

    @Override
    public void flush() throws java.io.IOException {
      target().flush();
    }
  }

  /** An Error, so that a tool's handler for Exception cannot swallow the exit. */
  private static final class Exited extends Error {
    final int status;

    Exited(int status) {
      super("exit " + status, null, false, false);
      this.status = status;
    }
  }

  private static Switch out;
  private static Switch err;
  /** The tool's first exit status. A catch-all handler in the tool may try to exit again with another. */
  private static Integer status;
  /** The tool's shutdown hooks. Some tools finish their work in them. */
  private static final List<Runnable> hooks = new ArrayList<>();

  static void captureOutput() {
    var stdout = System.err; // the real standard output carries the responses
    out = new Switch(stdout);
    err = new Switch(System.err);
    System.setOut(new PrintStream(out, true, StandardCharsets.UTF_8));
    System.setErr(new PrintStream(err, true, StandardCharsets.UTF_8));
  }

  /** Called only for a tool: the peer also runs with the clients of Kafka 3.9, whose Exit class is in another package. */
  private static void interceptExit() {
    Exit.setExitProcedure((code, message) -> exit(code, message));
    Exit.setHaltProcedure((code, message) -> exit(code, message));
    Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
  }

  private static void exit(int code, String message) {
    if (message != null) System.err.println(message);
    if (status == null) status = code;
    throw new Exited(code);
  }

  static Object run(JsonNode c) throws Exception {
    interceptExit();
    String[] args = Peer.JSON.treeToValue(c.get("args"), String[].class);
    var main = Class.forName(c.get("class").asText()).getMethod("main", String[].class);
    var started = System.nanoTime();
    status = null;
    out.capture = new ByteArrayOutputStream();
    err.capture = new ByteArrayOutputStream();
    try {
      main.invoke(null, (Object) args);
      if (status == null) status = 0;
    } catch (InvocationTargetException e) {
      if (!(e.getCause() instanceof Exited)) {
        e.getCause().printStackTrace();
        if (status == null) status = 1;
      }
    }
    try {
      for (Runnable hook : hooks) hook.run();
    } catch (Exited e) {
      // the tool has already exited
    } finally {
      hooks.clear();
      System.out.flush();
      System.err.flush();
    }
    var response = Map.of("status", status, "out", out.capture.toString(StandardCharsets.UTF_8), "err", err.capture.toString(StandardCharsets.UTF_8),
        "ms", (System.nanoTime() - started) / 1_000_000);
    out.capture = null;
    err.capture = null;
    return response;
  }
}
