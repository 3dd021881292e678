"""A record that librdkafka delivers without an offset is looked up, and must exist."""
from types import SimpleNamespace

import pytest
from confluent_kafka import Producer

from deliveries import Deliveries


def without_offset(message):
    return SimpleNamespace(topic=message.topic, partition=message.partition, key=message.key, value=message.value, offset=lambda: None)


def test_lookup(start_node, port):
    start_node()
    config, sent = {"bootstrap.servers": f"127.0.0.1:{port}"}, []
    producer, deliveries = Producer({**config, "enable.idempotence": True}), Deliveries(config)
    for key in "aba":
        producer.produce("t", "value", key, 0, on_delivery=lambda _, message: sent.append(message))
    producer.flush()
    assert [deliveries.offset_of(m) for m in (sent[0], without_offset(sent[2]))] == [0, 2]
    deliveries.seconds = 1
    with pytest.raises(AssertionError, match="lacks the delivered record"):
        deliveries.offset_of(without_offset(sent[1]))
