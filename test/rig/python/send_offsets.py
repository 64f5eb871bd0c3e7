"""Commits one transaction with a record and a group offset for each command, with librdkafka's default settings.

    send_offsets.py BOOTSTRAP TOPIC GROUP TRANSACTIONAL_ID
"""

import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition

TIMEOUT_SECONDS = 30

bootstrap, topic, group, transactional_id = sys.argv[1:]
consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group})
producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": transactional_id})
producer.init_transactions(TIMEOUT_SECONDS)


def commit(offset):
    # The metadata makes the client retire the brokers that have stopped.
    producer.list_topics(topic, TIMEOUT_SECONDS)
    producer.begin_transaction()
    producer.produce(topic, str(offset), partition=0)
    producer.flush(TIMEOUT_SECONDS)
    producer.send_offsets_to_transaction([TopicPartition(topic, 0, offset)], consumer.consumer_group_metadata(), TIMEOUT_SECONDS)
    producer.commit_transaction(TIMEOUT_SECONDS)
    return consumer.committed([TopicPartition(topic, 0)], TIMEOUT_SECONDS)[0].offset


for line in sys.stdin:
    request = json.loads(line)
    try:
        response = {"ok": commit(request["offset"])}
    except Exception as failure:
        response = {"error": f"{type(failure).__name__}: {failure}"}
    print(json.dumps({"id": request["id"], **response}), flush=True)
