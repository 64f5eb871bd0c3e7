"""One idempotent producer of confluent-kafka (librdkafka) that lives until its input ends.

    producer.py BOOTSTRAP

Each input line is a topic and values, separated by spaces. The values go to partition 0. The output is one line of JSON: the delivery errors.
"""

import json
import sys

from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": sys.argv[1], "enable.idempotence": True, "batch.num.messages": 2, "message.timeout.ms": 60000})
for line in sys.stdin:
    topic, *values = line.split()
    errors = []
    for value in values:
        producer.produce(topic, value, partition=0, on_delivery=lambda error, _: error and errors.append(str(error)))
    producer.flush()
    print(json.dumps(errors), flush=True)
