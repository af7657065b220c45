"""Marks for tests that a known bug of the installed client would crash. docs/clients.md describes the bugs."""
import pytest
from confluent_kafka import libversion

# The bug frees memory that is still in use, so it may also take the tests that follow with it.
client_sees_new_topic_id = pytest.mark.skipif(
    0x02040000 <= libversion()[1] < 0x020A0000,
    reason="librdkafka 2.4 to 2.8 crashes when a topic gets another id (confluentinc/librdkafka#4964)")
