package odradek.protobuf;

import com.google.protobuf.DescriptorProtos.DescriptorProto;
import com.google.protobuf.DescriptorProtos.EnumDescriptorProto;
import com.google.protobuf.DescriptorProtos.FieldDescriptorProto;
import com.google.protobuf.DescriptorProtos.FileDescriptorProto;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.DescriptorValidationException;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.squareup.wire.schema.Field;
import com.squareup.wire.schema.Location;
import com.squareup.wire.schema.ProtoType;
import com.squareup.wire.schema.internal.parser.EnumElement;
import com.squareup.wire.schema.internal.parser.FieldElement;
import com.squareup.wire.schema.internal.parser.MessageElement;
import com.squareup.wire.schema.internal.parser.ProtoFileElement;
import com.squareup.wire.schema.internal.parser.ProtoParser;
import com.squareup.wire.schema.internal.parser.TypeElement;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/**
 * A proto3 file with a package, parsed by Square's Wire, as in Confluent's Java serializers. Message indexes count the messages that
 * the text declares, so a `map` field has no index.
 */
final class TextSchema {
  private final ProtoFileElement file;
  private final FileDescriptor descriptor;

  TextSchema(String name, String text, Map<String, TextSchema> imports) throws DescriptorValidationException {
    file = ProtoParser.Companion.parse(Location.get(name), text);
    var proto = FileDescriptorProto.newBuilder().setName(name).setSyntax("proto3").setPackage(file.getPackageName());
    proto.addAllDependency(file.getImports());
    for (var type : file.getTypes()) {
      if (type instanceof MessageElement message) proto.addMessageType(messageOf(message));
      else proto.addEnumType(enumOf((EnumElement) type));
    }
    var dependencies = file.getImports().stream().map(it -> imports.get(it).descriptor).toArray(FileDescriptor[]::new);
    descriptor = FileDescriptor.buildFrom(proto.build(), dependencies);
  }

  String nameAt(List<Integer> indexes) {
    var name = file.getPackageName();
    var types = file.getTypes();
    for (int index : indexes) {
      var message = messagesIn(types).get(index);
      name += "." + message.getName();
      types = message.getNestedTypes();
    }
    return name;
  }

  List<Integer> indexesOf(String fullName) {
    var indexes = new ArrayList<Integer>();
    var types = file.getTypes();
    for (var name : pathOf(fullName)) {
      var messages = messagesIn(types);
      int index = messages.stream().map(TypeElement::getName).toList().indexOf(name);
      indexes.add(index);
      types = messages.get(index).getNestedTypes();
    }
    return indexes;
  }

  Descriptor descriptorOf(String fullName) {
    Descriptor found = null;
    for (var name : pathOf(fullName)) found = found == null ? descriptor.findMessageTypeByName(name) : found.findNestedTypeByName(name);
    return found;
  }

  private String[] pathOf(String fullName) {
    return fullName.substring(file.getPackageName().length() + 1).split("\\.");
  }

  private static List<TypeElement> messagesIn(List<TypeElement> types) {
    return types.stream().filter(it -> it instanceof MessageElement).toList();
  }

  private static DescriptorProto.Builder messageOf(MessageElement message) {
    var proto = DescriptorProto.newBuilder().setName(message.getName());
    for (var option : message.getOptions()) {
      if (option.getName().equals("map_entry")) proto.getOptionsBuilder().setMapEntry(option.getValue().toString().equals("true"));
    }
    for (var type : message.getNestedTypes()) {
      if (type instanceof MessageElement nested) proto.addNestedType(messageOf(nested));
      else proto.addEnumType(enumOf((EnumElement) type));
    }
    for (var field : message.getFields()) addField(proto, field);
    for (var oneOf : message.getOneOfs()) {
      for (var field : oneOf.getFields()) addField(proto, field).setOneofIndex(proto.getOneofDeclCount());
      proto.addOneofDeclBuilder().setName(oneOf.getName());
    }
    return proto;
  }

  private static FieldDescriptorProto.Builder addField(DescriptorProto.Builder message, FieldElement field) {
    var type = ProtoType.get(field.getType());
    boolean isRepeated = type.isMap() || field.getLabel() == Field.Label.REPEATED;
    if (type.isMap()) {
      var entry = message.addNestedTypeBuilder().setName("EntryOf_" + field.getName());
      entry.getOptionsBuilder().setMapEntry(true);
      addField(entry, "key", 1, type.getKeyType());
      addField(entry, "value", 2, type.getValueType());
      type = ProtoType.get(entry.getName());
    }
    var proto = addField(message, field.getName(), field.getTag(), type);
    return isRepeated ? proto.setLabel(FieldDescriptorProto.Label.LABEL_REPEATED) : proto;
  }

  /** protobuf-java resolves a relative type name, and finds out whether it names a message or an enum. */
  private static FieldDescriptorProto.Builder addField(DescriptorProto.Builder message, String name, int number, ProtoType type) {
    var proto = message.addFieldBuilder().setName(name).setNumber(number);
    if (!type.isScalar()) return proto.setTypeName(type.toString());
    return proto.setType(FieldDescriptorProto.Type.valueOf("TYPE_" + type.toString().toUpperCase(Locale.ROOT)));
  }

  private static EnumDescriptorProto.Builder enumOf(EnumElement element) {
    var proto = EnumDescriptorProto.newBuilder().setName(element.getName());
    for (var constant : element.getConstants()) proto.addValueBuilder().setName(constant.getName()).setNumber(constant.getTag());
    return proto;
  }
}
