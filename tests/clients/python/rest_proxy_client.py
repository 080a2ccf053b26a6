"""Produces with a published client of the REST Proxy's v2 API: rest_proxy_client.py URL TOPIC."""

import sys

from kafka_bridge_client import KafkaBridgeProducer, Message
from kafka_bridge_client.exceptions import KafkaBridgeTopicNotFoundError

url, topic = sys.argv[1:]
producer = KafkaBridgeProducer(url, timeout=120)
producer.sends(topic, [Message(key="a", value="text"), Message(key=None, value=[1])])
producer.send(topic, Message(key="b", value=b"\xff\x00"), binary=True)
try:
    producer.send("missing", Message(key=None, value="lost"))
except KafkaBridgeTopicNotFoundError:
    pass
else:
    sys.exit("a missing topic was not reported")
