"""Runs the commands of test/rig/transaction-scenario.mjs with a stock Python client, until its standard input ends.

    transactions.py confluent-kafka|kafka-python BOOTSTRAP
"""

import json
import sys
import time

POLL_SECONDS = 0.1
TIMEOUT_SECONDS = 60


class Confluent:
    def __init__(self, bootstrap):
        import confluent_kafka

        self.kafka = confluent_kafka
        self.bootstrap = bootstrap

    def producer(self, transactional_id):
        mode = {"enable.idempotence": True} if transactional_id is None else {"transactional.id": transactional_id}
        return self.kafka.Producer({"bootstrap.servers": self.bootstrap, **mode})

    def send(self, producer, topic, records):
        errors = []
        for partition, value in records:
            producer.produce(topic, value, partition=partition, on_delivery=lambda error, _: errors.append(error))
        # After an error in a transaction, librdkafka keeps a record that awaits a retry until the abort, or until the transaction times out.
        while producer.flush(0.1) > 0 and all(error is None for error in errors):
            pass
        for error in errors:
            if error is not None:
                raise self.kafka.KafkaException(self.cause_of(producer, error))

    def cause_of(self, producer, error):
        """A failed transaction purges the queued records. Every later transactional call then fails with the broker's error."""
        if error.code() != self.kafka.KafkaError._PURGE_QUEUE:
            return error
        try:
            producer.begin_transaction()
        except self.kafka.KafkaException as failure:
            if failure.args[0].txn_requires_abort() or failure.args[0].fatal():
                return failure.args[0]
        return error

    def close(self, producer):
        """librdkafka closes a producer when its last reference is dropped."""

    def consumer(self, group, isolation, settings):
        return self.kafka.Consumer({
            "bootstrap.servers": self.bootstrap,
            "group.id": group or "unused",
            "isolation.level": isolation,
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "fetch.wait.max.ms": 100,
            **settings,
        })

    def assign(self, consumer, topic, partitions):
        consumer.assign([self.kafka.TopicPartition(topic, it, 0) for it in range(partitions)])

    def poll(self, consumer):
        messages = consumer.consume(1000, POLL_SECONDS)
        for it in messages:
            if it.error() is not None:
                raise self.kafka.KafkaException(it.error())
        return [(it.partition(), it.offset(), it.value().decode()) for it in messages]

    def send_offsets(self, producer, consumer, topic, offsets):
        positions = [self.kafka.TopicPartition(topic, partition, offset) for partition, offset in offsets.items()]
        producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata())


class KafkaPython:
    def __init__(self, bootstrap):
        import kafka

        self.kafka = kafka
        self.bootstrap = bootstrap.split(",")

    def producer(self, transactional_id):
        return self.kafka.KafkaProducer(bootstrap_servers=self.bootstrap, transactional_id=transactional_id, enable_idempotence=True)

    def send(self, producer, topic, records):
        for sent in [producer.send(topic, value.encode(), partition=partition) for partition, value in records]:
            sent.get(TIMEOUT_SECONDS)

    def close(self, producer):
        producer.close(timeout=0)

    def consumer(self, group, isolation, settings):
        return self.kafka.KafkaConsumer(bootstrap_servers=self.bootstrap, group_id=group, isolation_level=isolation,
                                        auto_offset_reset="earliest", enable_auto_commit=False, fetch_max_wait_ms=100, **settings)

    def assign(self, consumer, topic, partitions):
        consumer.assign([self.kafka.TopicPartition(topic, it) for it in range(partitions)])

    def poll(self, consumer):
        batches = consumer.poll(timeout_ms=POLL_SECONDS * 1000).values()
        return [(it.partition, it.offset, it.value.decode()) for batch in batches for it in batch]

    def send_offsets(self, producer, consumer, topic, offsets):
        positions = {self.kafka.TopicPartition(topic, partition): self.kafka.OffsetAndMetadata(offset, "", -1)
                     for partition, offset in offsets.items()}
        producer.send_offsets_to_transaction(positions, consumer.group_metadata())


def poll(consumer, count):
    """Polls until it has `count` records, and then once more, so that surplus records show."""
    records = []
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while len(records) < count and time.monotonic() < deadline:
        records += client.poll(consumer)
    return records + client.poll(consumer)


def open_producer(command):
    producer = client.producer(command["transactionalId"])
    if command["transactionalId"] is not None:
        producer.init_transactions()
    return producer


def read(command):
    consumer = client.consumer(None, command["isolation"], {})
    client.assign(consumer, command["topic"], command["partitions"])
    records = poll(consumer, command["count"])
    consumer.close()
    return [(partition, value) for partition, _, value in records]


def transform(command):
    producer = open_producer(command)
    consumer = client.consumer(command["group"], "read_committed", command.get("consumerSettings", {}))
    consumer.subscribe([command["from"]])
    records = poll(consumer, command["count"])
    producer.begin_transaction()
    client.send(producer, command["to"], [(partition, value.upper()) for partition, _, value in records])
    client.send_offsets(producer, consumer, command["from"], {partition: offset + 1 for partition, offset, _ in records})
    if command["commit"]:
        producer.commit_transaction()
    else:
        producer.abort_transaction()
    consumer.close()
    client.close(producer)


client = {"confluent-kafka": Confluent, "kafka-python": KafkaPython}[sys.argv[1]](sys.argv[2])
producers = {}
steps = {
    "init": lambda it: producers.update({it["producer"]: open_producer(it)}),
    "begin": lambda it: producers[it["producer"]].begin_transaction(),
    "send": lambda it: client.send(producers[it["producer"]], it["topic"], it["records"]),
    "commit": lambda it: producers[it["producer"]].commit_transaction(),
    "abort": lambda it: producers[it["producer"]].abort_transaction(),
    "close": lambda it: client.close(producers.pop(it["producer"])),
    "read": read,
    "transform": transform,
}
for line in sys.stdin:
    request = json.loads(line)
    try:
        response = {"ok": steps[request["step"]](request)}
    except Exception as failure:
        response = {"error": f"{type(failure).__name__}: {failure}"}
    print(json.dumps({"id": request["id"], **response}), flush=True)
