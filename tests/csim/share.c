/*
 * share.c - what the members of a share group fetch and acknowledge, and the checks of those deliveries.
 *
 * A member has a connection and a share session for each of its partitions. It accepts most records, and rejects,
 * releases or forgets a few. The group has the default share.auto.offset.reset, which is `latest`.
 * With dead letters, some records are poison: they are never accepted.
 */
#include <stdio.h>

#include "base/assert.h"
#include "group/share_window.h"
#include "groups/letters.h"

#define ACKNOWLEDGEMENTS_MAX 256	/* of one request: more than the locks of a partition */
#define LOST_RESPONSES_MAX 3		/* in a row with one record; each counts as a delivery */
#define DELIVERY_TIMEOUT_US (20 * SECONDS)	/* in the last phase, without progress */
#define REJECTED_EVERY 7		/* offsets that are poison */
#define RELEASED_EVERY 101

enum delivery {
	UNDELIVERED,
	DELIVERED,
	FINISHED,			/* a member has accepted or rejected it, or it is near the delivery limit */
};

struct record_state {
	enum delivery delivery;
	uint64_t confirmed_us;		/* when its acknowledgement was; 0: it was not */
	bool accepted, rejected;	/* a member has sent that */
	bool has_letter;		/* after the last fault */
};

struct ledger {				/* of one partition */
	struct record_state *records;	/* by offset */
	int64_t capacity;
	int64_t first;			/* every record from here on is due; INT64_MAX: not known yet */
	int64_t checked;		/* the due records below this offset are finished */
	bool recovered;			/* an acknowledgement was confirmed after the last fault */
};

struct fetcher {
	struct client client;		/* first member */
	const struct member *member;
	struct ledger *ledger;
	char session[64];
	int32_t session_epoch;
	uint32_t life;			/* of the member, when the session was opened */
	uint64_t sent_us;
	struct {
		int64_t offset;
		int8_t type;
	} acknowledgements[ACKNOWLEDGEMENTS_MAX];	/* for the next request, or in flight */
	int32_t n_acknowledgements;
	struct loop_timer next;
};

static struct {
	struct member_group *group;
	struct uuid topic;		/* that the ledgers are of */
	uint32_t first_partitions;	/* a bit for each that it had at the first delivery; 0: there was none */
	bool exact;			/* fetches take no more than max_records, even if that splits a batch */
	struct ledger ledgers[PARTITIONS_MAX];
	struct fetcher fetchers[PARTITIONS_MAX][MEMBERS_EACH];
} share;

static struct record_state *state_of(struct ledger *l, int64_t offset)
{
	if (offset >= l->capacity) {
		int64_t capacity = 2 * offset + 1024;

		l->records = machine_memory.resize(l->records, (size_t)capacity * sizeof *l->records);
		memset(l->records + l->capacity, 0, (size_t)(capacity - l->capacity) * sizeof *l->records);
		l->capacity = capacity;
	}
	return &l->records[offset];
}

/* A topic that was created again is new to the group. */
static void follow_topic(void)
{
	if (uuid_eq(&share.topic, &share.group->topic->id))
		return;
	share.topic = share.group->topic->id;
	share.first_partitions = 0;
	for (int i = 0; i < PARTITIONS_MAX; i++) {
		struct ledger *l = &share.ledgers[i];

		for (int64_t offset = 0; offset < l->capacity; offset++)
			l->records[offset] = (struct record_state){ .delivery = UNDELIVERED };
		*l = (struct ledger){ .records = l->records, .capacity = l->capacity, .first = INT64_MAX };
		for (struct fetcher *f = share.fetchers[i]; f < share.fetchers[i] + MEMBERS_EACH; f++)
			f->client.leader_epoch = -1;
	}
}

/* ---- requests ---- */

static bool is_outdated(const struct fetcher *f)
{
	follow_topic();
	return !uuid_eq(&f->client.topic_id, &share.topic);
}

static bool is_assigned(const struct fetcher *f)
{
	const struct assignment *owned = &f->member->owned;

	return uuid_eq(&owned->topic, &share.topic) && owned->partitions >> f->client.partition->index & 1;
}

static void send_fetch(struct loop_timer *t)
{
	struct fetcher *f = t->user;
	struct client *c = &f->client;
	struct share_fetch_request_acknowledgement_batch batches[ACKNOWLEDGEMENTS_MAX];
	struct share_fetch_request_fetch_partition partition = { .partition_index = c->partition->index,
								 .acknowledgement_batches = batches };
	struct share_fetch_request_fetch_topic topic = { c->topic_id, &partition, 1 };

	if (!c->ready || c->sent != c->received)
		return;
	if (f->life != f->member->life || is_outdated(f)) {
		client_reconnect(c);
		return;
	}
	if ((!is_assigned(f) && f->n_acknowledgements == 0) || (letters_are_used() && !letters_are_in_force())) {
		client_set_timer(c, t, MEMBER_HEARTBEAT_MS * MS);
		return;
	}
	for (int32_t i = 0; i < f->n_acknowledgements; i++) {
		int64_t offset = f->acknowledgements[i].offset;
		int8_t *type = &f->acknowledgements[i].type;

		batches[partition.acknowledgement_batches_n++] =
			(struct share_fetch_request_acknowledgement_batch){ offset, offset, type, 1 };
		if (*type == SHARE_ACK_ACCEPT || *type == SHARE_ACK_REJECT)
			state_of(f->ledger, offset)->delivery = FINISHED;
		state_of(f->ledger, offset)->accepted |= *type == SHARE_ACK_ACCEPT;
		state_of(f->ledger, offset)->rejected |= *type == SHARE_ACK_REJECT;
	}
	int32_t max_records = one_in(4) && world.phase <= PHASE_FAULTS ? 1 + (int32_t)random_below(3) : 500;

	f->sent_us = world.sim.now_us;
	client_send(c, KAFKA_SHARE_FETCH, &(struct share_fetch_request){
		.group_id = str_of(share.group->id), .member_id = str_of(f->session),
		.share_session_epoch = f->session_epoch++, .max_wait_ms = 500, .min_bytes = 1, .max_bytes = 1 << 20,
		.max_records = is_assigned(f) ? max_records : 0, .batch_size = max_records,
		.share_acquire_mode = (int8_t)share.exact, .topics = &topic, .topics_n = 1,
	});
}

static void on_ready(struct client *c)
{
	struct fetcher *f = (struct fetcher *)c;

	f->life = f->member->life;
	f->session_epoch = f->n_acknowledgements = 0;
	snprintf(f->session, sizeof f->session, "%s-%u", c->name, f->life);
	client_set_timer(c, &f->next, 0);
}

/* ---- responses ---- */

static void on_confirmed(struct fetcher *f)
{
	for (int32_t i = 0; i < f->n_acknowledgements; i++) {
		struct record_state *state = state_of(f->ledger, f->acknowledgements[i].offset);
		int8_t type = f->acknowledgements[i].type;

		if ((type != SHARE_ACK_ACCEPT && type != SHARE_ACK_REJECT) || state->confirmed_us != 0)
			continue;
		state->confirmed_us = world.sim.now_us;
		f->ledger->recovered |= world.phase >= PHASE_RECOVERY;
		count(share_acknowledgements);
	}
}

static void acknowledge(struct fetcher *f, int64_t offset, enum share_ack type)
{
	must(f->n_acknowledgements < ACKNOWLEDGEMENTS_MAX);
	f->acknowledgements[f->n_acknowledgements].offset = offset;
	f->acknowledgements[f->n_acknowledgements++].type = (int8_t)type;
}

static void on_record(struct fetcher *f, int64_t offset, int16_t deliveries)
{
	struct record_state *state = state_of(f->ledger, offset);
	bool misbehaves = world.phase <= PHASE_FAULTS && one_in(30);

	if (state->confirmed_us != 0 && state->confirmed_us < f->sent_us)
		violation("SHARE-ONCE", "%s gets offset %lld from broker %d, which was acknowledged at %.6f",
			  f->client.name, (long long)offset, f->client.broker, (double)state->confirmed_us / SECONDS);
	if (state->delivery != UNDELIVERED)
		count(share_redeliveries);
	if (state->delivery != FINISHED)
		state->delivery = deliveries + LOST_RESPONSES_MAX >= SHARE_DELIVERY_LIMIT ? FINISHED : DELIVERED;
	if (share.first_partitions == 0)
		share.first_partitions = group_subscription(share.group).partitions;
	if (offset < f->ledger->first)
		f->ledger->first = offset;
	if (letters_are_used() && offset % REJECTED_EVERY == 1)
		acknowledge(f, offset, SHARE_ACK_REJECT);
	else if (letters_are_used() && offset % RELEASED_EVERY == 2)
		acknowledge(f, offset, SHARE_ACK_RELEASE);
	else if (!misbehaves)
		acknowledge(f, offset, SHARE_ACK_ACCEPT);
	else if (!one_in(8))		/* otherwise its lock expires */
		acknowledge(f, offset, one_in(2) ? SHARE_ACK_RELEASE : SHARE_ACK_REJECT);
}

/* Marks the offsets in [first, first + n) that have a record in the batches. */
static void find_records(struct bytes batches, int64_t first, int64_t n, bool *ret)
{
	size_t left = batches.len > 0 ? (size_t)batches.len : 0;
	const uint8_t *at = batches.p, *batch;
	struct batch_head header;

	while (batch_next(&at, &left, &header, &batch) == OK) {
		struct batch_records records;
		struct batch_record r;

		if ((header.attributes & BATCH_CONTROL) || batch_last_offset(&header) < first ||
		    header.base_offset >= first + n)
			continue;
		batch_records_init(&records, &header, batch + BATCH_HEAD, header.bytes - BATCH_HEAD);
		while (batch_records_next(&records, &r) == OK)
			if (r.offset >= first && r.offset < first + n)
				ret[r.offset - first] = true;
	}
}

static void on_acquired(struct fetcher *f, const struct share_fetch_response_partition_data *data)
{
	struct client *c = &f->client;
	int32_t records = 0;

	for (int32_t i = 0; i < data->acquired_records_n; i++) {
		const struct share_fetch_response_acquired_records *run = &data->acquired_records[i];
		int64_t n = run->last_offset - run->first_offset + 1;
		bool *present = arena_array(&c->arena, (size_t)n, sizeof *present);

		(void)history_check_batches(c->partition, data->records, run->first_offset, run->last_offset + 1,
					    "READ-STAYS", c->name);
		find_records(data->records, run->first_offset, n, present);
		for (int64_t k = 0; k < n; k++) {
			records += present[k];
			if (present[k])
				on_record(f, run->first_offset + k, run->delivery_count);
			else
				acknowledge(f, run->first_offset + k, SHARE_ACK_GAP);
		}
	}
	/* librdkafka acknowledges gaps only together with a record, so such locks would block the window. */
	if (data->acquired_records_n > 0 && records == 0)
		violation("SHARE-ALL", "%s acquires offsets from %lld on, none of which has a record", c->name,
			  (long long)data->acquired_records[0].first_offset);
}

/* Now and then it is long enough for the partition to get another leader. */
static uint64_t processing_time(void)
{
	if (world.phase == PHASE_FINAL_READ)
		return MS;
	return random_between(0, world.phase == PHASE_FAULTS && one_in(8) ? 5 * SECONDS : 400 * MS);
}

static void on_fetched(struct client *c, int16_t key, const void *response)
{
	const struct share_fetch_response *r = response;
	const struct share_fetch_response_partition_data *data = r->responses_n > 0 ? r->responses[0].partitions : NULL;
	struct fetcher *f = (struct fetcher *)c;
	int16_t error = data ? data->error_code : r->error_code;

	(void)key;
	if (is_outdated(f)) {
		client_reconnect(c);
		return;
	}
	if (data && data->acknowledge_error_code == KAFKA_NONE)
		on_confirmed(f);
	f->n_acknowledgements = 0;
	if (data)
		on_acquired(f, data);
	/* The coordinator refuses to create the state of a partition for a group that has lost its members. */
	if (error == KAFKA_UNKNOWN_SERVER_ERROR)
		client_reconnect(c);
	else if (error != KAFKA_NONE)
		client_retry(c, error);
	else if (one_in(f->n_acknowledgements > 0 ? 100 : 4))	/* to refresh the metadata */
		client_reconnect(c);
	else
		client_set_timer(c, &f->next, processing_time());
}

/* ---- the group ---- */

static bool is_subscribed(const struct partition *p)
{
	return p->topic == share.group->topic;
}

void share_on_assigned(const struct member *m)
{
	static const struct client_calls calls = { client_choose_leader, on_ready, on_fetched };

	follow_topic();
	for (uint32_t i = 0; i < world.n_partitions; i++) {
		struct partition *p = &world.partitions[i];
		struct fetcher *f = &share.fetchers[i][m - share.group->members];

		if (f->member || !is_subscribed(p) || !(m->owned.partitions >> p->index & 1))
			continue;
		*f = (struct fetcher){ .client = { .calls = &calls, .partition = p }, .member = m,
				       .ledger = &share.ledgers[i], .next = { .fire = send_fetch, .user = f } };
		snprintf(f->client.name, sizeof f->client.name, "%s.share%d", p->name, (int)(m - share.group->members));
		client_start(&f->client, 0);
	}
}

void share_start(struct member_group *g)
{
	share.group = g;
	share.exact = one_in(2);
	for (int i = 0; i < PARTITIONS_MAX; i++)
		share.ledgers[i].first = INT64_MAX;
	letters_start(g);
}

/* Markers are not delivered, nor what was removed from the log. */
static bool is_due(const struct partition *p, int64_t offset)
{
	return offset >= p->log_start && offset >= p->given_up_below && !record_may_be_compacted(p, offset) &&
	       p->records[offset] != RECORD_COMMIT_MARKER && p->records[offset] != RECORD_ABORT_MARKER;
}

static bool is_finished(const struct record_state *state)
{
	return letters_are_used() ? state->accepted || state->has_letter : state->delivery == FINISHED;
}

/* The first record that is due and not finished; -1: there is none. */
static int64_t first_unfinished(const struct partition *p, struct ledger *l)
{
	bool added = share.first_partitions != 0 && !(share.first_partitions >> p->index & 1);

	if (!added && l->checked < l->first)
		l->checked = l->first;
	while (l->checked < p->committed && (!is_due(p, l->checked) || is_finished(state_of(l, l->checked))))
		l->checked++;
	return l->checked < p->committed ? l->checked : -1;
}

const char *share_unfinished(void)
{
	static char what[120];

	follow_topic();
	for (uint32_t i = 0; i < world.n_partitions; i++) {
		const struct partition *p = &world.partitions[i];
		struct ledger *l = &share.ledgers[i];

		if (!is_subscribed(p))
			continue;
		if (world.phase == PHASE_RECOVERY && !l->recovered) {
			snprintf(what, sizeof what, "the share group acknowledges nothing of %s", p->name);
			return what;
		}
		int64_t checked = l->checked;
		int64_t offset = world.phase == PHASE_FINAL_READ ? first_unfinished(p, l) : -1;

		if (world.limits_volumes && l->checked > checked)
			world.progress_us = world.sim.now_us;
		if (offset < 0)
			continue;
		static const char *const texts[] = {
			[UNDELIVERED] = "never delivered",
			[DELIVERED] = "not delivered again",
			[FINISHED] = "given up without a dead letter",
		};
		enum delivery delivery = state_of(l, offset)->delivery;

		snprintf(what, sizeof what, "offset %lld of %s is %s", (long long)offset, p->name, texts[delivery]);
		if (world.sim.now_us - world.progress_us > DELIVERY_TIMEOUT_US)
			violation(delivery == FINISHED ? "LETTER-KEPT" : "SHARE-ALL", "%s", what);
		return what;
	}
	return NULL;
}

/* ---- dead letters ---- */

static const struct partition *find_partition(int64_t index)
{
	for (const struct partition *p = world.partitions; p < world.partitions + world.n_partitions; p++)
		if (is_subscribed(p) && p->index == index)
			return p;
	violation("LETTER-TRUE", "the share group's topic has no partition %lld", (long long)index);
}

void share_on_letter(const struct dead_letter *letter, bool is_final)
{
	const struct partition *p = find_partition(letter->partition);
	long long offset = letter->offset;

	if (offset < 0 || offset >= p->committed || (letter->has_copy && letter->id != p->records[offset]))
		violation("LETTER-TRUE", "the dead letter of offset %lld of %s has another record", offset, p->name);
	struct record_state *state = state_of(&share.ledgers[p - world.partitions], offset);

	if (!state->rejected && letter->deliveries < SHARE_DELIVERY_LIMIT)
		violation("LETTER-TRUE", "offset %lld of %s has a dead letter, and has not failed", offset, p->name);
	if (!letter->has_copy && is_due(p, offset))
		violation("LETTER-TRUE", "offset %lld of %s is still there, and was not copied", offset, p->name);
	if (state->confirmed_us == 0)
		state->confirmed_us = world.sim.now_us;	/* so it must not be delivered again */
	state->has_letter |= is_final;
	count(dead_letters);
	world.result->counters[C_letters_without_copy] += !letter->has_copy;
}

void share_check_restored(int32_t partition, int64_t start_offset)
{
	const struct partition *p = find_partition(partition);
	struct ledger *l = &share.ledgers[p - world.partitions];

	for (int64_t offset = l->first; offset < start_offset && offset < p->committed; offset++) {
		if (is_due(p, offset) && !is_finished(state_of(l, offset)))
			violation("LETTER-KEPT", "the restored group is past offset %lld of %s without a letter",
				  (long long)offset, p->name);
		world.result->counters[C_restored_letters] += state_of(l, offset)->has_letter;
	}
}
