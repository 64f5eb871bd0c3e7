"""Confluent's serializers with default settings, driven by test/rig/command-process.mjs. Usage: serializers.py REGISTRY_URL SCRATCH_DIRECTORY

The commands are those of test/rig/node-serializers/serializers.mjs. In place of `load`, `compile` runs protoc and returns the descriptors.
`writeMessage` always registers its own schema.
"""
import base64
import json
import os
import sys
import traceback
from importlib import import_module
from pathlib import Path

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pool, message_factory
from google.protobuf.json_format import MessageToDict, ParseDict
from grpc_tools import protoc

url, directory = sys.argv[1:]
os.chdir(directory)
sys.path.insert(0, directory)
registry = SchemaRegistryClient({"url": url})


def message_class(case):
    name, reference = case["topic"], case["reference"]
    Path(reference["name"]).write_text(reference["schema"])
    Path(f"{name}.proto").write_text(case["schema"])
    assert protoc.main(["protoc", "-I.", "--python_out=.", reference["name"], f"{name}.proto"]) == 0
    sys.path_importer_cache.clear()
    return import_module(f"{name}_pb2").Order


def encode(case, context):
    kind, reference = case["type"], case["reference"]
    if kind == "PROTOBUF":
        order = message_class(case)
        return ProtobufSerializer(order, registry)(order(**case["value"]), context).hex()
    registry.register_schema(reference["name"], Schema(reference["schema"], kind))
    schema = Schema(case["schema"], kind, [SchemaReference(reference["name"], reference["name"], 1)])
    serialize = AvroSerializer(registry, schema) if kind == "AVRO" else JSONSerializer(schema, registry)
    return serialize(case["value"], context).hex()


def decode(case, context):
    registry.clear_caches()
    payload = bytes.fromhex(case["hex"])
    if case["type"] == "PROTOBUF":
        return MessageToDict(ProtobufDeserializer(message_class(case), schema_registry_client=registry)(payload, context))
    deserialize = AvroDeserializer(registry) if case["type"] == "AVRO" else JSONDeserializer(None, schema_registry_client=registry)
    return deserialize(payload, context)


def compile_files(case, _context):
    assert protoc.main(["protoc", f"-I{case['directory']}", "--python_out=.", "--descriptor_set_out=files.bin", *case["files"]]) == 0
    sys.path_importer_cache.clear()
    for name in case["files"]:
        import_module(name.replace(".proto", "_pb2"))
    return base64.b64encode(Path("files.bin").read_bytes()).decode()


def compiled_class(case):
    return message_factory.GetMessageClass(descriptor_pool.Default().FindMessageTypeByName(case["message"]))


def write_message(case, context):
    message = compiled_class(case)
    return ProtobufSerializer(message, registry)(ParseDict(case["value"], message()), context).hex()


def read_message(case, context):
    # The deserializer returns the class that it was given. Only the subject name strategy sees the type that the indexes name.
    names = []
    config = {"subject.name.strategy": lambda _context, name: names.append(name)}
    message = ProtobufDeserializer(compiled_class(case), config, registry)(bytes.fromhex(case["hex"]), context)
    return {"message": names[-1], "value": MessageToDict(message)}


handlers = {"encode": encode, "decode": decode, "compile": compile_files, "writeMessage": write_message, "readMessage": read_message}
for line in sys.stdin:
    command = json.loads(line)
    try:
        result = {"ok": handlers[command["do"]](command, SerializationContext(command.get("topic"), MessageField.VALUE))}
    except Exception:
        result = {"error": traceback.format_exc()}
    print(json.dumps({"id": command["id"], **result}), flush=True)
