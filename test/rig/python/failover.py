"""The application of a stock Python client. test/broker/clients/application.mjs defines the roles, the plan and the output.

    failover.py confluent-kafka|kafka-python PLAN
"""

import itertools
import json
import logging
import sys
import threading
import time

plan = json.loads(sys.argv[2])
INTERVAL_SECONDS = plan["intervalMs"] / 1000
output_lock = threading.Lock()
logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(name)s %(message)s")


class Confluent:
    def __init__(self):
        import confluent_kafka

        self.kafka = confluent_kafka

    def producer(self, transactional_id=None):
        mode = {} if transactional_id is None else {"transactional.id": transactional_id}
        return self.kafka.Producer({"bootstrap.servers": plan["bootstrap"], "acks": "all", **mode})

    def send(self, producer, topic, values, keyed):
        errors = []
        for value in values:
            producer.produce(topic, value, value if keyed else None, on_delivery=lambda error, _: errors.append(error))
        while len(errors) < len(values):
            producer.poll(INTERVAL_SECONDS)
            for error in errors:
                if error is not None:
                    raise self.kafka.KafkaException(error)

    def close(self, producer):
        """librdkafka closes a producer when its last reference is dropped."""

    def consumer(self, group, auto_commit):
        consumer = self.kafka.Consumer({"bootstrap.servers": plan["bootstrap"], "group.id": group,
                                        "auto.offset.reset": "earliest", "enable.auto.commit": auto_commit})
        consumer.subscribe([plan["input"]])
        return consumer

    def poll(self, consumer):
        messages = consumer.consume(1000, INTERVAL_SECONDS)
        for it in messages:
            if it.error() is not None and it.error().fatal():
                raise self.kafka.KafkaException(it.error())
        return [(it.partition(), it.offset(), it.value().decode()) for it in messages if it.error() is None]

    def send_offsets(self, producer, consumer, offsets):
        positions = [self.kafka.TopicPartition(plan["input"], partition, offset) for partition, offset in offsets.items()]
        producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata())


class KafkaPython:
    def __init__(self):
        import kafka

        self.kafka = kafka
        self.bootstrap = plan["bootstrap"].split(",")

    def producer(self, transactional_id=None):
        return self.kafka.KafkaProducer(bootstrap_servers=self.bootstrap, acks="all", transactional_id=transactional_id)

    def send(self, producer, topic, values, keyed):
        for sent in [producer.send(topic, value.encode(), value.encode() if keyed else None) for value in values]:
            sent.get()

    def close(self, producer):
        producer.close(timeout=0)

    def consumer(self, group, auto_commit):
        return self.kafka.KafkaConsumer(plan["input"], bootstrap_servers=self.bootstrap, group_id=group, auto_offset_reset="earliest",
                                        enable_auto_commit=auto_commit)

    def poll(self, consumer):
        # kafka-python can miss its assignment if a poll times out while it joins the group.
        batches = consumer.poll(timeout_ms=120_000).values()
        return [(it.partition, it.offset, it.value.decode()) for batch in batches for it in batch]

    def send_offsets(self, producer, consumer, offsets):
        positions = {self.kafka.TopicPartition(plan["input"], partition): self.kafka.OffsetAndMetadata(offset, "", -1)
                     for partition, offset in offsets.items()}
        producer.send_offsets_to_transaction(positions, consumer.group_metadata())


def report(*words):
    with output_lock:
        print(*words, flush=True)


def produce(role):
    producer = client.producer()
    for first in itertools.count(0, plan["callSize"]):
        values = [f"{role}:{first + at}" for at in range(plan["callSize"])]
        try:
            client.send(producer, plan["produced"], values, keyed=role == "keyed")
            report(role, "ok", *values)
        except Exception as error:
            report(role, "error", repr(error))
        time.sleep(INTERVAL_SECONDS)


def consume(role):
    consumer = client.consumer(plan["group"], auto_commit=True)
    while True:
        report(role, "ok", *(value for _, _, value in client.poll(consumer)))


def copy(role, producer, consumer):
    while True:
        time.sleep(INTERVAL_SECONDS)
        records = client.poll(consumer)
        if not records:
            continue
        values = [value for _, _, value in records]
        producer.begin_transaction()
        client.send(producer, plan["copied"], values, keyed=True)
        client.send_offsets(producer, consumer, {partition: offset + 1 for partition, offset, _ in records})
        producer.commit_transaction()
        report(role, "ok", *values)


def keep_copying(role):
    while True:
        producer = client.producer(plan["transactionalId"])
        consumer = client.consumer(plan["copyGroup"], auto_commit=False)
        try:
            producer.init_transactions()
            copy(role, producer, consumer)
        except Exception as error:
            report(role, "error", repr(error))
        consumer.close()
        client.close(producer)


def run(role, loop):
    try:
        loop(role)
    except Exception as error:
        report(role, "stopped", repr(error))


client = {"confluent-kafka": Confluent, "kafka-python": KafkaPython}[sys.argv[1]]()
for each in {"keyed": produce, "keyless": produce, "consumer": consume, "transactions": keep_copying}.items():
    threading.Thread(target=run, args=each).start()
threading.Event().wait()
