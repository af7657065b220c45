/*
 * load.c - the client of bench/versus-kafka: an idempotent librdkafka producer and a consumer group, otherwise default.
 *
 * usage: load BOOTSTRAP TOPIC RATE WARMUP_SECONDS SECONDS       RATE 0: as fast as possible
 * It prints "begin" and "end" around the measured time, and then a JSON object, once every record is read back.
 */
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define RECORD_BYTES 500
#define BUCKET_US 100
#define BUCKETS 600000			/* up to a minute */
#define DRAIN_US 120000000

static _Atomic long consumed, failed, begin_us, end_us, stopping;
static long histogram[BUCKETS], measured;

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
static rd_kafka_t *open_client(rd_kafka_type_t type, const char *const *settings)
{
	rd_kafka_conf_t *conf = rd_kafka_conf_new();
	char error[512] = "";

	while (*settings && rd_kafka_conf_set(conf, settings[0], settings[1], error, sizeof error) == RD_KAFKA_CONF_OK)
		settings += 2;
	if (type == RD_KAFKA_PRODUCER)
		rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
	rd_kafka_t *client = *settings ? NULL : rd_kafka_new(type, conf, error, sizeof error);

	if (!client) {
		fprintf(stderr, "load: %s\n", error);
		exit(1);
	}
	return client;
}

static void record_latency(const rd_kafka_message_t *message)
{
	long sent_us;

	memcpy(&sent_us, message->payload, sizeof sent_us);
	long bucket = (now_us() - sent_us) / BUCKET_US;

	if (begin_us != 0 && sent_us >= begin_us && (end_us == 0 || sent_us < end_us)) {
		histogram[bucket < BUCKETS ? bucket : BUCKETS - 1]++;
		measured++;
	}
	consumed++;
}

static void *consume(void *consumer)
{
	while (!stopping) {
		rd_kafka_message_t *message = rd_kafka_consumer_poll(consumer, 100);

		if (message && !message->err)
			record_latency(message);
		if (message)
			rd_kafka_message_destroy(message);
	}
	return NULL;
}

/* Returns the number of records sent. */
static long produce(rd_kafka_t *producer, const char *topic, long rate, long seconds)
{
	static long key;
	char value[RECORD_BYTES] = "";
	long start_us = now_us(), sent = 0;

	for (long now = start_us; now < start_us + seconds * 1000000; now = now_us()) {
		memcpy(value, &now, sizeof now);
		if ((rate > 0 && sent * 1000000 > (now - start_us) * rate) ||
		    rd_kafka_producev(producer, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_KEY(&key, sizeof key),
				      RD_KAFKA_V_VALUE(value, sizeof value), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
				      RD_KAFKA_V_END) != 0) {
			rd_kafka_poll(producer, 1);
			continue;
		}
		key++;
		sent++;
	}
	return sent;
}

static void drain(rd_kafka_t *producer, long sent)
{
	for (long deadline = now_us() + DRAIN_US; consumed + failed < sent && now_us() < deadline;)
		rd_kafka_poll(producer, 10);
}

static double percentile_ms(double fraction)
{
	long bucket = 0;

	for (long below = histogram[0]; (double)below < fraction * (double)measured;)
		below += histogram[++bucket];
	return (double)(bucket + 1) * BUCKET_US / 1000;
}

int main(int argc, char **argv)
{
	if (argc != 6)
		return 2;
	const char *topic = argv[2];
	long rate = strtol(argv[3], NULL, 10), seconds = strtol(argv[5], NULL, 10);
	rd_kafka_t *producer = open_client(RD_KAFKA_PRODUCER, (const char *[]){
		"bootstrap.servers", argv[1], "enable.idempotence", "true", NULL });
	rd_kafka_t *consumer = open_client(RD_KAFKA_CONSUMER, (const char *[]){
		"bootstrap.servers", argv[1], "group.id", topic, "auto.offset.reset", "earliest", NULL });
	rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
	pthread_t thread;

	setvbuf(stdout, NULL, _IOLBF, 0);
	rd_kafka_topic_partition_list_add(topics, topic, RD_KAFKA_PARTITION_UA);
	rd_kafka_poll_set_consumer(consumer);
	rd_kafka_subscribe(consumer, topics);
	pthread_create(&thread, NULL, consume, consumer);
	long warmup = produce(producer, topic, rate, strtol(argv[4], NULL, 10));

	drain(producer, warmup);
	begin_us = now_us();
	puts("begin");
	long sent = produce(producer, topic, rate, seconds);

	end_us = now_us();
	rd_kafka_flush(producer, DRAIN_US / 1000);
	double elapsed = (double)(now_us() - begin_us) / 1e6;

	puts("end");
	drain(producer, warmup + sent);
	stopping = 1;
	pthread_join(thread, NULL);
	rd_kafka_consumer_close(consumer);
	printf("{\"records_per_s\": %.0f, \"missing\": %ld, \"p50_ms\": %.1f, \"p99_ms\": %.1f, \"max_ms\": %.1f}\n",
	       (double)sent / elapsed, warmup + sent - consumed, percentile_ms(0.5), percentile_ms(0.99),
	       percentile_ms(1));
	return 0;
}
