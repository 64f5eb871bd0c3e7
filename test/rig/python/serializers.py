"""Confluent's serializers with default settings, driven by test/rig/command-process.mjs. Usage: serializers.py REGISTRY_URL SCRATCH_DIRECTORY

The commands are those of test/rig/node-serializers/serializers.mjs.
"""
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
from google.protobuf.json_format import MessageToDict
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


for line in sys.stdin:
    command = json.loads(line)
    try:
        result = {"ok": {"encode": encode, "decode": decode}[command["do"]](command, SerializationContext(command["topic"], MessageField.VALUE))}
    except Exception:
        result = {"error": traceback.format_exc()}
    print(json.dumps({"id": command["id"], **result}), flush=True)
