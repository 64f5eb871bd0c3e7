"""Confluent's serializers. Usage: schemas.py BOOTSTRAP REGISTRY_URL SCRATCH_DIRECTORY produce|copy|client

`produce` writes one record to each topic of CASES. Another action fails unless the topic <name>-<action> starts with an equal record.
"""
import json
import os
import sys
from datetime import datetime, timezone
from decimal import Decimal
from importlib import import_module, resources
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient, topic_subject_name_strategy
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from grpc_tools import protoc

bootstrap, url, directory, action = sys.argv[1:]
os.chdir(directory)
sys.path.insert(0, directory)
Path("money.proto").write_text('syntax = "proto3"; package shop; message Money { sint64 cents = 1; }')
Path("order.proto").write_text("""syntax = "proto3"; package shop;
import "money.proto"; import "google/protobuf/timestamp.proto";
message Order {
  map<string, string> tags = 1;
  message Line { uint64 id = 1; Money price = 2; google.protobuf.Timestamp at = 3; }
}""")
assert protoc.main(["protoc", "-I.", f"-I{resources.files('grpc_tools') / '_proto'}", "--python_out=.", "money.proto", "order.proto"]) == 0
Order = import_module("order_pb2").Order

AVRO = json.dumps({"type": "record", "name": "Order", "fields": [
    {"name": "id", "type": "long"},
    {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 24, "scale": 2}},
    {"name": "at", "type": {"type": "long", "logicalType": "timestamp-micros"}},
    {"name": "note", "type": ["null", "string"]},
]})
JSON = json.dumps({"title": "Order", "type": "object", "properties": {"id": {"type": "integer"}}})

registry = SchemaRegistryClient({"url": url})
conf = {"subject.name.strategy": topic_subject_name_strategy}
at = datetime(2024, 1, 2, 3, 4, 5, 678901, timezone.utc)
CASES = {
    "avro": (AvroSerializer(registry, AVRO, conf=conf), AvroDeserializer(registry, conf=conf),
             {"id": 2**63 - 1, "price": Decimal("-12345678901234567890.10"), "at": at, "note": "größer"}),
    "json": (JSONSerializer(JSON, registry, conf=conf), JSONDeserializer(JSON, conf=conf), {"id": 2**63 - 1}),
    "proto": (ProtobufSerializer(Order, registry, conf), ProtobufDeserializer(Order, conf), Order(tags={"a": "b"})),
    "nested": (ProtobufSerializer(Order.Line, registry, conf), ProtobufDeserializer(Order.Line, conf),
               Order.Line(id=2**64 - 1, price={"cents": -5}, at=at)),
}
# In odradek/client, a Protobuf timestamp is a Date.
ROUNDED = {
    "nested": Order.Line(id=2**64 - 1, price={"cents": -5}, at=at.replace(microsecond=678000)),
}

client = Producer({"bootstrap.servers": bootstrap}) if action == "produce" else Consumer({"bootstrap.servers": bootstrap, "group.id": "schemas"})
for topic, (serialize, deserialize, value) in CASES.items():
    context = SerializationContext(topic, MessageField.VALUE)
    if action == "produce":
        client.produce(topic, serialize(value, context))
        assert client.flush(30) == 0
    else:
        client.assign([TopicPartition(f"{topic}-{action}", 0, 0)])
        copy = deserialize(client.poll(30).value(), context)
        if action == "client":
            value = ROUNDED.get(topic, value)
        assert copy == value, f"{topic}: {copy} != {value}"
