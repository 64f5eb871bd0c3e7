package odradek.protobuf;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.util.JsonFormat;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;

/**
 * Reads and writes Protobuf in Confluent's wire format, with the text that the registry serves. test/rig/command-process.mjs drives it
 * with the commands `writeMessage` and `readMessage` of test/rig/node-serializers/serializers.mjs. Argument: REGISTRY_URL
 */
public final class Serde {
  private final String url;

  private Serde(String url) {
    this.url = url;
  }

  public static void main(String[] args) throws Exception {
    var serde = new Serde(args[0]);
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = input.readLine()) != null; ) {
      var command = JsonParser.parseString(line).getAsJsonObject();
      var response = new JsonObject();
      response.add("id", command.get("id"));
      try {
        if (command.get("do").getAsString().equals("writeMessage")) response.addProperty("ok", serde.write(command));
        else response.add("ok", serde.read(command));
      } catch (Exception error) {
        response.addProperty("error", error.toString());
      }
      System.out.println(response);
    }
  }

  /** Uses the subject's latest version. */
  private String write(JsonObject command) throws Exception {
    var version = get("/subjects/" + command.get("topic").getAsString() + "-value/versions/latest");
    var schema = parse("root.proto", version);
    var name = command.get("message").getAsString();
    var message = DynamicMessage.newBuilder(schema.descriptorOf(name));
    JsonFormat.parser().merge(command.get("value").toString(), message);
    var bytes = new ByteArrayOutputStream();
    bytes.write(ByteBuffer.allocate(5).putInt(1, version.get("id").getAsInt()).array());
    var output = CodedOutputStream.newInstance(bytes);
    var indexes = schema.indexesOf(name);
    // An empty list stands for the first message.
    if (indexes.equals(List.of(0))) indexes = List.of();
    output.writeSInt32NoTag(indexes.size());
    for (int index : indexes) output.writeSInt32NoTag(index);
    message.build().writeTo(output);
    output.flush();
    return HexFormat.of().formatHex(bytes.toByteArray());
  }

  private JsonObject read(JsonObject command) throws Exception {
    var bytes = HexFormat.of().parseHex(command.get("hex").getAsString());
    var schema = parse("root.proto", get("/schemas/ids/" + ByteBuffer.wrap(bytes).getInt(1)));
    var input = CodedInputStream.newInstance(bytes, 5, bytes.length - 5);
    var indexes = new ArrayList<Integer>();
    for (int count = input.readSInt32(); count > 0; count--) indexes.add(input.readSInt32());
    var name = schema.nameAt(indexes.isEmpty() ? List.of(0) : indexes);
    var result = new JsonObject();
    result.addProperty("message", name);
    result.add("value", JsonParser.parseString(JsonFormat.printer().print(DynamicMessage.parseFrom(schema.descriptorOf(name), input))));
    return result;
  }

  private TextSchema parse(String fileName, JsonObject served) throws Exception {
    Map<String, TextSchema> imports = new HashMap<>();
    if (served.has("references")) {
      for (JsonElement element : served.getAsJsonArray("references")) {
        var reference = element.getAsJsonObject();
        var name = reference.get("name").getAsString();
        imports.put(name, parse(name, get("/subjects/" + reference.get("subject").getAsString() + "/versions/" + reference.get("version"))));
      }
    }
    return new TextSchema(fileName, served.get("schema").getAsString(), imports);
  }

  private JsonObject get(String path) throws Exception {
    try (var body = URI.create(url + path).toURL().openStream()) {
      return JsonParser.parseString(new String(body.readAllBytes(), StandardCharsets.UTF_8)).getAsJsonObject();
    }
  }
}
