"""A sound cluster never reaches the judge's findings, so these tests give it unsound histories."""
import pytest
from applications import ORDERS, PAYMENTS, Application, Record
from judge import Effect, Row, count_disorder, find_faults, find_idempotent_disorder, find_phantoms, find_replays


def faults_of(app, effect, **noticed):
    return find_faults(app, Row(app.name, app.title, app.topics, app.is_producer, False, [], **noticed), effect)


def test_disorder_in_a_log_counts_against_its_producer_only():
    first, second = (Application(library, "producer", ORDERS) for library in ("Java", "Sarama"))
    records = [Record(number, (first, second)[number % 2], ORDERS, 0, 0) for number in range(6)]
    assert count_disorder([[1, 3, 0, 4, 2, 5, 4]], records, 0) == {first: {"doubled": 1, "out_of_order": 1}}


def test_a_consumer_answers_for_repeated_offsets_but_not_for_a_record_that_was_written_twice():
    consumer = Application("Java", "consumer", ORDERS)
    for number, offset in (0, 0), (0, 1), (2, 3), (1, 2), (2, 3):
        consumer.note_delivery(Record(number, None, ORDERS, 0, 0), offset)
    assert consumer.counts == {"doubled": 1, "out_of_order": 1}


@pytest.mark.parametrize("effect", Effect)
def test_no_operation_may_harm_an_idempotent_producer_or_cost_a_consumer_a_record(effect):
    producer, consumer = (Application("Java", kind, PAYMENTS) for kind in ("producer", "consumer"))
    assert len(faults_of(producer, effect, lost=1, doubled=1, out_of_order=1, was_stuck=True)) == 4
    assert len(faults_of(consumer, effect, lost=1, out_of_order=1, was_stuck=True)) == 3


@pytest.mark.parametrize("effect", Effect)
def test_no_operation_may_cost_a_consumer_its_commits_in_another_topic(effect):
    consumer, record = Application("Java", "consumer", ORDERS, PAYMENTS), Record(0, None, PAYMENTS, 0, 0)
    for _ in range(2):
        consumer.note_delivery(record, 0)
    assert not find_replays(consumer, effect, consumer.received_at[0] + 5)
    assert find_replays(consumer, effect, consumer.received_at[0] + 100)


def test_an_idempotent_producer_of_both_topics_is_excused_only_in_the_replaced_one():
    producer = Application("Java", "producer", ORDERS, PAYMENTS)
    records = [Record(0, producer, ORDERS, 0, 0), Record(1, producer, PAYMENTS, 0, 0)]
    assert not find_idempotent_disorder([[0, 0], [1]], records, {PAYMENTS})
    assert find_idempotent_disorder([[0], [1, 1]], records, {PAYMENTS})


def test_a_consumer_may_not_get_a_record_that_the_log_lacks():
    consumer = Application("Java", "consumer", ORDERS)
    record = Record(0, Application("Sarama", "producer", ORDERS), ORDERS, 0, 0)
    assert not find_phantoms(consumer, [record])
    consumer.note_delivery(record, 0)
    assert find_phantoms(consumer, [record])
