package odradek.peer;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;

/**
 * One Java process for all steps of a test, because a JVM takes about a second to start. It reads one command per input line, such as
 * {@code {"id": 1, "do": "produce"}}, and responds with {@code {"id": 1, "ok": result}} or {@code {"id": 1, "error": message}}. Lines with
 * an {@code "event"} field may appear between responses. The process exits when its standard input ends.
 */
public final class Peer {
  static final ObjectMapper JSON = new ObjectMapper();
  /** The real standard output. System.out is redirected to capture the output of Kafka's tools. */
  private static final PrintStream OUT = System.out;

  private Peer() {}

  static synchronized void emit(Object line) {
    try {
      OUT.println(JSON.writeValueAsString(line));
      OUT.flush();
    } catch (Exception e) {
      throw new IllegalStateException(e);
    }
  }

  public static void main(String[] args) throws Exception {
    Tools.captureOutput();
    var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      JsonNode command = JSON.readTree(line);
      ObjectNode response = JSON.createObjectNode().put("id", command.get("id").asInt());
      try {
        response.set("ok", JSON.valueToTree(run(command)));
      } catch (Throwable e) {
        Throwable cause = e;
        while ((cause instanceof ExecutionException || cause instanceof CompletionException) && cause.getCause() != null) cause = cause.getCause();
        response.put("error", cause.getClass().getSimpleName() + ": " + cause.getMessage());
      }
      emit(response);
    }
    Runtime.getRuntime().halt(0);
  }

  private static Object run(JsonNode c) throws Exception {
    return switch (c.get("do").asText()) {
      case "tool" -> Tools.run(c);
      case "createTopic" -> Admins.createTopic(c);
      case "createTopicAssigned" -> Admins.createTopicAssigned(c);
      case "describeTopic" -> Admins.describeTopic(c);
      case "describeCluster" -> Admins.describeCluster(c);
      case "listTopics" -> Admins.listTopics(c);
      case "describeConfigs" -> Admins.describeConfigs(c);
      case "alterConfigs" -> Admins.alterConfigs(c);
      case "createPartitions" -> Admins.createPartitions(c);
      case "deleteRecords" -> Admins.deleteRecords(c);
      case "deleteTopic" -> Admins.deleteTopic(c);
      case "electPreferred" -> Admins.electPreferred(c);
      case "quorum" -> Admins.quorum(c);
      case "describeProducers" -> Admins.describeProducers(c);
      case "listGroups" -> Groups.list(c);
      case "describeGroups" -> Groups.describe(c);
      case "describeClassicGroups" -> Groups.describeClassic(c);
      case "groupOffsets" -> Groups.offsets(c);
      case "alterGroupOffsets" -> Groups.alterOffsets(c);
      case "deleteGroupOffsets" -> Groups.deleteOffsets(c);
      case "deleteGroups" -> Groups.delete(c);
      case "removeMembers" -> Groups.removeMembers(c);
      case "memberOpen" -> Members.open(c);
      case "memberState" -> Members.state(c);
      case "memberDo" -> Members.act(c);
      case "memberClose" -> Members.close(c);
      case "shareWorkerStart" -> ShareWorkers.start(c);
      case "shareWorkersStop" -> ShareWorkers.stop();
      case "produce" -> Records.produce(c);
      case "produceMany" -> Records.produceMany(c);
      case "read" -> Records.read(c);
      case "readSummary" -> Records.readSummary(c);
      case "offsets" -> Records.offsets(c);
      case "tellTopics" -> Telling.topics(c);
      case "loadStart" -> Load.start(c);
      case "loadStop" -> Load.stop();
      case "loadVerify" -> Load.verify();
      case "transaction" -> Transactions.run(c);
      case "transactionLoadStart" -> TransactionLoad.start(c);
      case "transactionLoadNow" -> TransactionLoad.now();
      case "transactionLoadStop" -> TransactionLoad.stop();
      case "timedProduce" -> TimedLoad.produce(c);
      case "timedProduceAtRate" -> TimedLoad.produceAtRate(c);
      case "timedProduceToGroups" -> TimedLoad.produceToGroups(c);
      case "timedConsume" -> TimedLoad.consume(c);
      case "timedEndToEnd" -> TimedLoad.endToEnd(c);
      case "pipeline" -> Pipeline.run(c);
      case "processorOpen" -> Processor.open(c);
      case "processorPoll" -> Processor.poll();
      case "processorTransact" -> Processor.transact(c);
      case "processorClose" -> Processor.close();
      case "shareLoadStart" -> ShareLoad.start(c);
      case "shareLoadPause" -> ShareLoad.pause(c);
      case "shareLoadTake" -> ShareLoad.take();
      case "shareLoadStop" -> ShareLoad.stop();
      case "writeKeyStore" -> Secured.writeKeyStore(c);
      case "roundTrip" -> Secured.roundTrip(c);
      case "reauthenticate" -> Secured.reauthenticate(c);
      case "firstAckPrepare" -> FirstAck.prepare();
      case "firstAck" -> FirstAck.run(c);
      default -> throw new IllegalArgumentException("unknown command " + c.get("do"));
    };
  }
}
