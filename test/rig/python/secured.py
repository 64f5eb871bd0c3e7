"""Runs the commands of test/network/security/stock-clients.mjs with confluent-kafka, or with kafka-python, old or current. Each command produces
one record and returns the value that a consumer reads at its offset.

    secured.py confluent-kafka|kafka-python
"""
import json
import logging
import sys
import time
from importlib.metadata import version

TIMEOUT_SECONDS = 30


def with_confluent_kafka(command):
    from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

    errors = []
    settings = {"bootstrap.servers": command["bootstrap"], "security.protocol": command["protocol"], "error_cb": errors.append, "log_level": 0}
    names = {
        "authority": "ssl.ca.location",
        "certificate": "ssl.certificate.location",
        "key": "ssl.key.location",
        "mechanism": "sasl.mechanism",
        "username": "sasl.username",
        "password": "sasl.password",
    }
    settings.update({name: command[field] for field, name in names.items() if field in command})
    if "token" in command:
        settings["oauth_cb"] = lambda _: (command["token"], time.time() + 600)

    producer = Producer(settings)
    reports = []
    producer.produce(command["topic"], command["value"], partition=0, on_delivery=lambda error, record: reports.append((error, record)))
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not reports and not errors and time.monotonic() < deadline:
        producer.poll(0.02)
    if not reports:
        producer.purge()
        raise KafkaException(errors[0] if errors else "no delivery report")
    error, record = reports[0]
    if error is not None:
        raise KafkaException(error)

    consumer = Consumer({**settings, "group.id": command["topic"], "enable.auto.commit": False, "fetch.wait.max.ms": 50})
    try:
        consumer.assign([TopicPartition(command["topic"], 0, record.offset())])
        return consumer.poll(TIMEOUT_SECONDS).value().decode()
    finally:
        consumer.close()


def with_kafka_python(command):
    from kafka import KafkaConsumer, KafkaProducer, TopicPartition

    is_old = version("kafka-python") == "2.0.2"
    settings = {"bootstrap_servers": command["bootstrap"], "security_protocol": command["protocol"]}
    names = {
        "authority": "ssl_cafile",
        "certificate": "ssl_certfile",
        "key": "ssl_keyfile",
        "mechanism": "sasl_mechanism",
        "username": "sasl_plain_username",
        "password": "sasl_plain_password",
    }
    settings.update({name: command[field] for field, name in names.items() if field in command})
    if "token" in command:
        if is_old:
            from kafka.oauth import AbstractTokenProvider
        else:
            from kafka.net.sasl.oauth import AbstractTokenProvider

        class TokenProvider(AbstractTokenProvider):
            def token(self):
                return command["token"]

        settings["sasl_oauth_token_provider"] = TokenProvider()
    settings["api_version_auto_timeout_ms" if is_old else "bootstrap_timeout_ms"] = command["retryForMs"]

    producer = KafkaProducer(**settings)
    try:
        offset = producer.send(command["topic"], command["value"].encode(), partition=0).get(TIMEOUT_SECONDS).offset
    finally:
        producer.close(1)
    consumer = KafkaConsumer(**settings, fetch_max_wait_ms=50, consumer_timeout_ms=1000 * TIMEOUT_SECONDS)
    try:
        partition = TopicPartition(command["topic"], 0)
        consumer.assign([partition])
        consumer.seek(partition, offset)
        return next(consumer).value.decode()
    finally:
        consumer.close()


class Warnings(logging.Handler):
    """kafka-python reports the cause of a failed connection only in its log."""

    lines = []

    def emit(self, record):
        self.lines.append(record.getMessage())


logging.getLogger("kafka").addHandler(Warnings(logging.WARNING))
round_trip = with_confluent_kafka if sys.argv[1] == "confluent-kafka" else with_kafka_python
for line in sys.stdin:
    command = json.loads(line)
    Warnings.lines.clear()
    try:
        response = {"ok": round_trip(command)}
    except Exception as error:
        response = {"error": "\n".join([f"{type(error).__name__}: {error}", *Warnings.lines[:5]])}
    print(json.dumps({"id": command["id"], **response}), flush=True)
