"""Reads partition 0 of a topic with kafka-python, old or current, and prints the offsets received from each start offset as JSON.

    read_partition.py BOOTSTRAP TOPIC FETCH_BYTES LAST_OFFSET START_OFFSET...
"""
import json
import sys
import time

from kafka import KafkaConsumer, TopicPartition

TIMEOUT_SECONDS = 60


def read(bootstrap, topic, fetch_bytes, last, start):
    consumer = KafkaConsumer(bootstrap_servers=bootstrap.split(","), max_partition_fetch_bytes=fetch_bytes, fetch_max_wait_ms=50)
    partition = TopicPartition(topic, 0)
    consumer.assign([partition])
    consumer.seek(partition, start)
    offsets = []
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while last not in offsets and time.monotonic() < deadline:
        offsets += [record.offset for record in consumer.poll(timeout_ms=200).get(partition, [])]
    consumer.close()
    return offsets


bootstrap, topic, fetch_bytes, last, *starts = sys.argv[1:]
print(json.dumps([read(bootstrap, topic, int(fetch_bytes), int(last), int(start)) for start in starts]))
