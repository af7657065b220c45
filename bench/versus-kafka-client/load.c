/*
 * load.c - the client of bench/versus-kafka: an idempotent librdkafka producer and a consumer group, otherwise default.
 *
 * usage: load BOOTSTRAP TOPIC RATE WARMUP_SECONDS SECONDS PASSES [NAME VALUE]...
 * RATE 0 is as fast as possible. The names and values are further settings of both clients.
 * Each pass prints "begin" before its records, "end" once all are read back and checked, and then a JSON object.
 */
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define RECORD_BYTES 500
#define TIME_BYTES 8
#define NOISE_STARTS 65521
#define PARTITIONS_MAX 10000
#define POLL_RECORDS 1024
#define BUCKET_US 100
#define BUCKETS 600000			/* up to a minute */
#define DRAIN_US 120000000

static _Atomic long consumed, failed, wrong, begin_us, stopping;
static long histogram[BUCKETS], measured, max_us, sent;
static unsigned char noise[NOISE_STARTS + RECORD_BYTES];

static long now_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *message, void *opaque)
{
	(void)client;
	(void)opaque;
	failed += message->err != 0;
}

/* settings: names and values, then NULL. */
static bool configure(rd_kafka_conf_t *conf, const char *const *settings, char *error, size_t error_cap)
{
	while (*settings && rd_kafka_conf_set(conf, settings[0], settings[1], error, error_cap) == RD_KAFKA_CONF_OK)
		settings += 2;
	return !*settings;
}

static rd_kafka_t *open_client(rd_kafka_type_t type, const char *const *common, const char *const *settings)
{
	rd_kafka_conf_t *conf = rd_kafka_conf_new();
	char error[512] = "";
	bool is_valid = configure(conf, common, error, sizeof error) && configure(conf, settings, error, sizeof error);

	if (type == RD_KAFKA_PRODUCER)
		rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
	rd_kafka_t *client = is_valid ? rd_kafka_new(type, conf, error, sizeof error) : NULL;

	if (!client) {
		fprintf(stderr, "load: %s\n", error);
		exit(1);
	}
	return client;
}

/* False: the record is damaged, a duplicate, or out of order in its partition. */
static bool check_record(const rd_kafka_message_t *message)
{
	static long next_key[PARTITIONS_MAX];
	long key;

	if (message->key_len != sizeof key || message->len != RECORD_BYTES || message->partition >= PARTITIONS_MAX)
		return false;
	memcpy(&key, message->key, sizeof key);
	if (key < next_key[message->partition])
		return false;
	next_key[message->partition] = key + 1;
	return memcmp((char *)message->payload + TIME_BYTES, noise + key % NOISE_STARTS,
		      RECORD_BYTES - TIME_BYTES) == 0;
}

static void take_record(const rd_kafka_message_t *message)
{
	long due_us;

	if (!check_record(message)) {
		wrong++;
		return;
	}
	memcpy(&due_us, message->payload, sizeof due_us);
	long us = now_us() - due_us;

	if (begin_us != 0 && due_us >= begin_us) {
		histogram[us / BUCKET_US < BUCKETS ? us / BUCKET_US : BUCKETS - 1]++;
		max_us = us > max_us ? us : max_us;
		measured++;
	}
	consumed++;
}

static void *consume(void *consumer)
{
	while (!stopping) {
		rd_kafka_message_t *message = rd_kafka_consumer_poll(consumer, 100);

		if (message && !message->err)
			take_record(message);
		if (message)
			rd_kafka_message_destroy(message);
	}
	return NULL;
}

/* A value is the time when the record was due, then noise that depends on its key. False: the queue is full. */
static bool send_record(rd_kafka_topic_t *topic, long due_us)
{
	char value[RECORD_BYTES];

	memcpy(value, &due_us, TIME_BYTES);
	memcpy(value + TIME_BYTES, noise + sent % NOISE_STARTS, RECORD_BYTES - TIME_BYTES);
	if (rd_kafka_produce(topic, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, value, sizeof value, &sent, sizeof sent,
			     NULL) != 0)
		return false;
	sent++;
	return true;
}

static void produce(rd_kafka_t *producer, rd_kafka_topic_t *topic, long rate, long seconds)
{
	long start_us = now_us(), first = sent;

	for (long now = start_us; now < start_us + seconds * 1000000; now = now_us()) {
		long due_us = rate > 0 ? start_us + (sent - first) * 1000000 / rate : now;

		if (due_us > now || !send_record(topic, due_us))
			rd_kafka_poll(producer, 1);
		else if (sent % POLL_RECORDS == 0)
			rd_kafka_poll(producer, 0);
	}
}

static void drain(rd_kafka_t *producer)
{
	for (long deadline = now_us() + DRAIN_US; consumed + failed + wrong < sent && now_us() < deadline;)
		rd_kafka_poll(producer, 10);
}

static double percentile_ms(double fraction)
{
	long bucket = 0;

	for (long below = histogram[0]; (double)below < fraction * (double)measured;)
		below += histogram[++bucket];
	return (double)(bucket + 1) * BUCKET_US / 1000;
}

/* Between passes nothing is in flight, so the consumer does not touch the histogram. */
static void run_pass(rd_kafka_t *producer, rd_kafka_topic_t *topic, long rate, long seconds)
{
	long before = sent;

	memset(histogram, 0, sizeof histogram);
	measured = max_us = 0;
	begin_us = now_us();
	puts("begin");
	produce(producer, topic, rate, seconds);
	rd_kafka_flush(producer, DRAIN_US / 1000);
	double elapsed = (double)(now_us() - begin_us) / 1e6;

	drain(producer);
	puts("end");
	printf("{\"records\": %ld, \"records_per_s\": %.0f, \"missing\": %ld, \"wrong\": %ld, \"p50_ms\": %.1f, "
	       "\"p99_ms\": %.1f, \"max_ms\": %.1f}\n", sent - before, (double)(sent - before) / elapsed,
	       sent - consumed, wrong, percentile_ms(0.5), percentile_ms(0.99), (double)max_us / 1000);
}

int main(int argc, char **argv)
{
	if (argc < 7 || argc % 2 == 0)
		return 2;
	const char *topic = argv[2], *const *common = (const char *const *)argv + 7;
	long rate = strtol(argv[3], NULL, 10), seconds = strtol(argv[5], NULL, 10);
	rd_kafka_t *producer = open_client(RD_KAFKA_PRODUCER, common, (const char *[]){
		"bootstrap.servers", argv[1], "enable.idempotence", "true", NULL });
	rd_kafka_t *consumer = open_client(RD_KAFKA_CONSUMER, common, (const char *[]){
		"bootstrap.servers", argv[1], "group.id", topic, "auto.offset.reset", "earliest", NULL });
	rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
	rd_kafka_topic_t *handle = rd_kafka_topic_new(producer, topic, NULL);
	pthread_t thread;

	for (size_t i = 0, state = 1; i < sizeof noise; i++) {
		state = state * 6364136223846793005U + 1442695040888963407U;
		noise[i] = (unsigned char)(state >> 56);
	}
	setvbuf(stdout, NULL, _IOLBF, 0);
	rd_kafka_topic_partition_list_add(topics, topic, RD_KAFKA_PARTITION_UA);
	rd_kafka_poll_set_consumer(consumer);
	rd_kafka_subscribe(consumer, topics);
	pthread_create(&thread, NULL, consume, consumer);
	if (!send_record(handle, now_us()))
		return 1;
	drain(producer);		/* the group has formed */
	produce(producer, handle, rate, strtol(argv[4], NULL, 10));
	drain(producer);
	for (long passes = strtol(argv[6], NULL, 10); passes > 0; passes--)
		run_pass(producer, handle, rate, seconds);
	stopping = 1;
	pthread_join(thread, NULL);
	rd_kafka_consumer_close(consumer);
	return 0;
}
