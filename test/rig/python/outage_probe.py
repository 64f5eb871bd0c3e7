"""librdkafka producers and group consumers that report their progress. test/broker/outages/clients.mjs defines the argument and the output."""
import itertools
import json
import os
import sys
import threading
import time

from confluent_kafka import Consumer, Producer

plan = json.loads(sys.argv[1])


def report(line):
    # One system call, so that the lines of different threads do not mix.
    os.write(1, f"{line}\n".encode())


def on_delivery(error, message):
    if error is None:
        report(message.value().decode())


def produce(client):
    producer = Producer({"bootstrap.servers": plan["bootstrap"], **client["settings"]})
    for sequence in itertools.count():
        for partition in range(plan["partitions"]):
            value = f"{client['name']} write {partition} {sequence} {int(time.time() * 1000)}"
            producer.produce(client["name"], value, partition=partition, on_delivery=on_delivery)
        deadline = time.monotonic() + plan["intervalMs"] / 1000
        while (left := deadline - time.monotonic()) > 0.001:
            producer.poll(left)


def consume(client):
    consumer = Consumer({"bootstrap.servers": plan["bootstrap"], "group.id": client["group"], **client["settings"]})
    consumer.subscribe([client["name"]])
    while True:
        message = consumer.poll(1)
        if message is not None and message.error() is None:
            report(f"{client['name']} read {message.partition()} {message.offset()}")


for each in plan["clients"]:
    for loop in (produce, consume):
        threading.Thread(target=loop, args=(each,)).start()
