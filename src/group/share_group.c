/* share_group.c - the members of a share group: records, assignment, heartbeats; see share.h. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/sip.h"
#include "group/consumer_state.h"
#include "group/records.h"
#include "group/share_state.h"
#include "wire/kafka_error.h"

#define FIRST_EPOCH 1			/* of a group without members, as in Kafka */
#define EPOCH_LEFT (-1)
#define REMOVAL_RETRY_MS 1000		/* if the write that removes an expired member fails */
#define MEMBER_BYTES 1024		/* of a member without its texts */
#define SUBSCRIPTION_BYTES 32		/* of one topic of a member, without its name */

typedef struct share_group_heartbeat_request heartbeat_request;
typedef struct share_group_member_metadata_value share_metadata;

static struct share_member *find_member(const struct group *g, struct str id)
{
	struct smap_node *n = g && g->share ? smap_find(&g->share->members, id) : NULL;

	return n ? SMAP_OF(n, struct share_member, by_id) : NULL;
}

static struct share_member *next_member(const struct group *g, const struct share_member *prev)
{
	struct smap_node *n = smap_each(&g->share->members, prev ? &prev->by_id : NULL);

	return n ? SMAP_OF(n, struct share_member, by_id) : NULL;
}

uint32_t share_member_count(const struct group *g)
{
	return g->share->members.n;
}

bool share_has_state(const struct group *g)
{
	return g->share->partitions.n > 0;
}

/* ---- writing records ---- */

void share_write_epoch(struct shard *s, struct str group, int32_t epoch, int64_t metadata_hash)
{
	struct share_group_metadata_value v = { .epoch = epoch, .metadata_hash = metadata_hash };

	write_message(s, RECORD_SHARE_EPOCH, group, STR_NULL, &wire_share_group_metadata_value, 0, &v);
}

static void write_member_gone(const struct share_member *m)
{
	struct group *g = m->g;

	share_write_epoch(g->s, g->id, g->share->epoch + 1, g->share->metadata_hash);
	write_message(g->s, RECORD_SHARE_MEMBER, g->id, m->id, NULL, 0, NULL);
}

void share_write_group_gone(const struct group *g)
{
	share_stored_write_all_gone(g);
	write_message(g->s, RECORD_SHARE_EPOCH, g->id, STR_NULL, NULL, 0, NULL);
}

/* ---- sessions ---- */

static void on_session_timeout(struct gtimer *timer)
{
	struct share_member *m = SMAP_OF(timer, struct share_member, session_timer);

	timers_set(&m->g->s->timers, timer, m->g->s->mono + REMOVAL_RETRY_MS);
	m->g->share->has_expired = true;
	write_member_gone(m);
}

static struct consumer_timeouts timeouts_of(const struct shard *s, struct str group)
{
	return s->port->share_timeouts(s->port, group);
}

static void restart_session(struct share_member *m)
{
	struct shard *s = m->g->s;

	m->session_timer.fire = on_session_timeout;
	timers_set(&s->timers, &m->session_timer, s->mono + timeouts_of(s, m->g->id).session_ms);
}

void share_loaded(struct group *g)
{
	for (struct share_member *m = NULL; (m = next_member(g, m)) != NULL;)
		restart_session(m);
}

/* ---- replay ---- */

struct group *share_find_or_add(struct shard *s, struct str id)
{
	struct group *g = group_find(s, id);

	if (!g)
		g = group_new(s, id);
	if (!g->share) {
		g->share = mem_alloc(sizeof *g->share);
		smap_init(&g->share->members, g->members.seed);
		smap_init(&g->share->partitions, g->members.seed);
	}
	return g;
}

static int64_t member_bytes(struct str group, struct str id, const share_metadata *v)
{
	int64_t bytes = MEMBER_BYTES + group.len + id.len + v->rack_id.len + v->client_id.len + v->client_host.len;

	for (int32_t i = 0; i < v->subscribed_topic_names_n; i++)
		bytes += SUBSCRIPTION_BYTES + v->subscribed_topic_names[i].len;
	return bytes;
}

static void remove_member(struct share_member *m)
{
	struct group *g = m->g;

	timers_stop(&g->s->timers, &m->session_timer);
	smap_del(&g->share->members, &m->by_id);
	g->s->port->members_bytes -= m->bytes;
	g->share->seated = false;
	arena_release(&m->arena);
	text_drop(&m->id);
	mem_free(m);
}

void share_free(struct group *g)
{
	if (!g->share)
		return;
	for (struct share_member *m = next_member(g, NULL), *next; m; m = next) {
		next = next_member(g, m);
		remove_member(m);
	}
	share_stored_free(g);
	smap_release(&g->share->members);
	mem_free(g->share);
	g->share = NULL;
}

static int replay_member(struct shard *s, const struct record_key *k, struct bytes value)
{
	struct share_seat *seats = NULL;
	share_metadata v;
	struct arena arena;

	arena_init(&arena, 256, SHARE_ARENA_MAX);
	int err = record_decode_copy(&wire_share_group_member_metadata_value, &value, &arena, &v);

	if (err || !(seats = arena_array(&arena, (size_t)v.subscribed_topic_names_n + 1, sizeof *seats))) {
		arena_release(&arena);
		return err ? err : E_BAD;
	}
	struct group *g = share_find_or_add(s, k->group);
	struct share_member *m = find_member(g, k->member);

	if (m)
		remove_member(m);
	v.subscribed_topic_names_n = consumer_sort_names(v.subscribed_topic_names, v.subscribed_topic_names_n);
	m = mem_alloc(sizeof *m);
	*m = (struct share_member){ .g = g, .id = text_keep(k->member), .arena = arena, .metadata = v,
				    .seats = seats, .epoch = -1, .previous_epoch = -1,
				    .bytes = member_bytes(g->id, k->member, &v) };
	smap_add(&g->share->members, &m->by_id, m->id);
	s->port->members_bytes += m->bytes;
	g->share->seated = false;
	if (!s->loading)
		restart_session(m);
	return OK;
}

static int replay_epoch(struct shard *s, const struct record_key *k, struct bytes value)
{
	struct share_group_metadata_value v;
	struct arena unused;

	arena_init(&unused, 256, 0);
	int err = record_decode_value(&wire_share_group_metadata_value, value, &unused, &v);

	if (err || v.epoch < 0)
		return err ? err : E_BAD;
	struct share_group *sg = share_find_or_add(s, k->group)->share;

	sg->epoch = v.epoch;
	sg->metadata_hash = v.metadata_hash;
	return OK;
}

int share_replay(struct shard *s, const struct record_key *k, struct bytes value)
{
	if (k->type == RECORD_SHARE_PARTITION)
		return share_stored_replay(s, k, value);
	if (value.len >= 0)
		return k->type == RECORD_SHARE_EPOCH ? replay_epoch(s, k, value) : replay_member(s, k, value);
	struct group *g = group_find(s, k->group);

	if (k->type == RECORD_SHARE_MEMBER && find_member(g, k->member)) {
		remove_member(find_member(g, k->member));
	} else if (k->type == RECORD_SHARE_EPOCH && g && g->share) {
		share_free(g);
		if (!g->stored && g->topics.n == 0 && !g->first && !g->consumer)
			group_free(g);
	}
	return OK;
}

/* ---- assignment ---- */

struct subscribed_topic {
	struct smap_node by_name;
	int32_t subscribers;
};

static int compare_members(const void *a, const void *b)
{
	return str_cmp((*(struct share_member *const *)a)->id, (*(struct share_member *const *)b)->id);
}

/* In the order of their ids. The caller frees the array. */
static struct share_member **sorted_members(const struct group *g)
{
	struct share_member **members = mem_alloc((g->share->members.n + 1) * sizeof(struct share_member *));
	size_t n = 0;

	for (struct share_member *m = NULL; (m = next_member(g, m)) != NULL;)
		members[n++] = m;
	qsort(members, n, sizeof(struct share_member *), compare_members);
	return members;
}

static uint64_t hash_topic(struct shard *s, struct str name)
{
	static const struct sip_key key;
	struct sip hash = sip_begin(&key);
	struct group_topic t;

	if (!s->port->topic_by_name(s->port, name, &t))
		return 0;
	sip_more(&hash, &t.id, sizeof t.id);
	sip_more(&hash, &t.partitions, sizeof t.partitions);
	return sip_end(hash);
}

/* Ranks the subscribers of each topic, and hashes the topics, unless nothing has changed since the last time. */
static void seat_members(struct group *g)
{
	struct share_group *sg = g->share;
	uint64_t version = g->s->port->topics_version(g->s->port), hash = 0;
	struct arena arena;
	struct smap topics;

	if (sg->seated && sg->topics_version == version)
		return;
	struct share_member **members = sorted_members(g);

	arena_init(&arena, 4096, SIZE_MAX);
	smap_init(&topics, g->members.seed);
	for (struct share_member **m = members; *m; m++)
		for (int32_t i = 0; i < (*m)->metadata.subscribed_topic_names_n; i++) {
			struct str name = (*m)->metadata.subscribed_topic_names[i];
			struct smap_node *node = smap_find(&topics, name);

			if (!node) {
				node = arena_alloc(&arena, sizeof(struct subscribed_topic));
				smap_add(&topics, node, name);
				hash += hash_topic(g->s, name);
			}
			(*m)->seats[i].rank = SMAP_OF(node, struct subscribed_topic, by_name)->subscribers++;
		}
	for (struct share_member **m = members; *m; m++)
		for (int32_t i = 0; i < (*m)->metadata.subscribed_topic_names_n; i++)
			(*m)->seats[i].subscribers =
				SMAP_OF(smap_find(&topics, (*m)->metadata.subscribed_topic_names[i]),
					struct subscribed_topic, by_name)->subscribers;
	smap_release(&topics);
	arena_release(&arena);
	mem_free(members);
	sg->seated = true;
	sg->topics_version = version;
	sg->current_hash = (int64_t)hash;
}

bool share_subscribes(const struct group *g, struct str topic)
{
	for (const struct share_member *m = NULL; (m = next_member(g, m)) != NULL;)
		for (int32_t low = 0, high = m->metadata.subscribed_topic_names_n; low < high;) {
			int32_t middle = low + (high - low) / 2;
			int order = str_cmp(topic, m->metadata.subscribed_topic_names[middle]);

			if (order == 0)
				return true;
			if (order < 0)
				high = middle;
			else
				low = middle + 1;
		}
	return false;
}

/*
 * Think of a topic as a line that is cut once into its partitions and once into its subscribers. A member gets the
 * partitions that its piece overlaps. Everybody then has a partition, and a partition on a boundary is shared, which
 * evens out the load when neither number divides the other.
 */
static int32_t *assign_partitions(struct share_seat seat, int32_t partitions, struct arena *arena, int32_t *ret_n)
{
	int32_t first = (int32_t)((int64_t)seat.rank * partitions / seat.subscribers);
	int32_t last = (int32_t)((((int64_t)seat.rank + 1) * partitions - 1) / seat.subscribers);
	int32_t *v = arena_array(arena, (size_t)(last - first) + 1, sizeof *v);

	*ret_n = last - first + 1;
	for (int32_t i = 0; v && i < *ret_n; i++)
		v[i] = first + i;
	return v;
}

/* For a group that is seated. False: the arena is full. */
static bool assign(const struct share_member *m, struct arena *arena,
		   struct share_group_describe_response_assignment *ret)
{
	struct group_port *port = m->g->s->port;
	struct group_topic t;

	ret->topic_partitions_n = 0;
	ret->topic_partitions = arena_array(arena, (size_t)m->metadata.subscribed_topic_names_n + 1,
					    sizeof *ret->topic_partitions);
	for (int32_t i = 0; ret->topic_partitions && i < m->metadata.subscribed_topic_names_n; i++) {
		if (!port->topic_by_name(port, m->metadata.subscribed_topic_names[i], &t) || t.partitions < 1)
			continue;
		struct share_group_describe_response_topic_partitions *to =
			&ret->topic_partitions[ret->topic_partitions_n++];

		to->topic_id = t.id;
		to->topic_name = t.name;
		if (!(to->partitions = assign_partitions(m->seats[i], t.partitions, arena, &to->partitions_n)))
			return false;
	}
	return ret->topic_partitions != NULL;
}

/* ---- ShareGroupHeartbeat ---- */

static void refuse(struct shard *s, struct group_call *c, int16_t error, const char *message)
{
	struct share_group_heartbeat_response response;

	wire_init(&wire_share_group_heartbeat_response, &response);
	response.error_code = error;
	response.error_message = str_of(message);
	s->port->reply(s->port, c, &response);
}

static const char *invalid_request(const heartbeat_request *r)
{
	if (r->group_id.len <= 0)
		return "GroupId can't be empty.";
	if (r->member_id.len <= 0)
		return "MemberId can't be empty.";
	if (r->rack_id.len == 0)
		return "RackId can't be empty.";
	if (r->member_epoch < EPOCH_LEFT)
		return "MemberEpoch is invalid.";
	if (r->member_epoch == 0 && r->subscribed_topic_names_n <= 0)
		return "SubscribedTopicNames must be set in the first request.";
	return NULL;
}

/* The previous epoch is that of a member that missed a response. */
static bool epoch_is_valid(const struct share_member *m, int32_t epoch)
{
	return m->epoch < 0 ? epoch <= m->g->share->epoch : epoch == m->epoch || epoch == m->previous_epoch;
}

/* False: the request was refused. */
static bool admit(struct shard *s, struct group_call *c, const heartbeat_request *r)
{
	const struct group *g = group_find(s, r->group_id);
	const struct share_member *m = find_member(g, r->member_id);

	if (invalid_request(r))
		refuse(s, c, KAFKA_INVALID_REQUEST, invalid_request(r));
	else if (g ? !g->share : r->member_epoch != 0)
		refuse(s, c, KAFKA_GROUP_ID_NOT_FOUND,
		       g ? "The group is not a share group." : "There is no such group.");
	else if (!m && r->member_epoch != 0)
		refuse(s, c, KAFKA_UNKNOWN_MEMBER_ID, "The member is not in the group.");
	else if (r->member_epoch > 0 && !epoch_is_valid(m, r->member_epoch))
		refuse(s, c, KAFKA_FENCED_MEMBER_EPOCH,
		       "The member epoch is not the current one. The member must rejoin.");
	else if (!m && g && g->share->members.n >= (uint32_t)s->conf->share.max_size)
		refuse(s, c, KAFKA_GROUP_MAX_SIZE_REACHED, "The group is at group.share.max.size.");
	else if (!g && !offsets_have_memory(s, NULL, group_bytes(r->group_id)))
		refuse(s, c, KAFKA_COORDINATOR_NOT_AVAILABLE,
		       "Groups have reached the memory limit offsets.memory.bytes.");
	else
		return true;
	return false;
}

static bool same_topics(const share_metadata *a, const share_metadata *b)
{
	bool same = a->subscribed_topic_names_n == b->subscribed_topic_names_n;

	for (int32_t i = 0; same && i < a->subscribed_topic_names_n; i++)
		same = str_eq(a->subscribed_topic_names[i], b->subscribed_topic_names[i]);
	return same;
}

/* Leaves a write if the request changes the member. False: there is no memory for that. */
static bool update_member(struct shard *s, const struct group_call *c, const heartbeat_request *r)
{
	const struct group *g = group_find(s, r->group_id);
	const struct share_member *m = find_member(g, r->member_id);
	share_metadata v = m ? m->metadata : (share_metadata){ .rack_id = STR_NULL };

	v.client_id = c->client_id;
	v.client_host = c->client_host;
	if (r->rack_id.len >= 0)
		v.rack_id = r->rack_id;
	if (r->subscribed_topic_names_n >= 0) {
		v.subscribed_topic_names = r->subscribed_topic_names;
		v.subscribed_topic_names_n = r->subscribed_topic_names_n;
	}
	if (m && wire_equal(&wire_share_group_member_metadata_value, &m->metadata, &v))
		return true;
	int64_t more = member_bytes(r->group_id, r->member_id, &v) - (m ? m->bytes : 0);

	if (!members_have_memory(s, g, m, more))
		return false;
	if (!m || !same_topics(&m->metadata, &v))
		share_write_epoch(s, r->group_id, (g ? g->share->epoch : FIRST_EPOCH) + 1,
				  g ? g->share->metadata_hash : 0);
	write_message(s, RECORD_SHARE_MEMBER, r->group_id, r->member_id, &wire_share_group_member_metadata_value, 0,
		      &v);
	return true;
}

static struct share_group_heartbeat_response_assignment *heartbeat_assignment(const struct share_member *m,
									      struct arena *arena)
{
	struct share_group_heartbeat_response_assignment *a = arena_alloc(arena, sizeof *a);
	struct share_group_describe_response_assignment named;

	if (!a || !assign(m, arena, &named))
		return NULL;
	a->topic_partitions_n = named.topic_partitions_n;
	a->topic_partitions = arena_array(arena, (size_t)a->topic_partitions_n + 1, sizeof *a->topic_partitions);
	for (int32_t i = 0; a->topic_partitions && i < a->topic_partitions_n; i++)
		a->topic_partitions[i] = (struct share_group_heartbeat_response_topic_partitions){
			named.topic_partitions[i].topic_id, named.topic_partitions[i].partitions,
			named.topic_partitions[i].partitions_n,
		};
	return a->topic_partitions ? a : NULL;
}

static void respond(struct shard *s, struct group_call *c, void *context)
{
	const heartbeat_request *r = context;
	struct group *g = group_find(s, r->group_id);
	struct share_member *m = find_member(g, r->member_id);
	struct share_group_heartbeat_response response;

	must(m);
	seat_members(g);
	if (g->share->current_hash != g->share->metadata_hash) {
		share_write_epoch(s, g->id, g->share->epoch + 1, g->share->current_hash);
		write_resume(s, c, context, respond);
		return;
	}
	wire_init(&wire_share_group_heartbeat_response, &response);
	response.member_id = r->member_id;
	response.member_epoch = m->epoch = g->share->epoch;
	response.heartbeat_interval_ms = timeouts_of(s, g->id).heartbeat_ms;
	m->previous_epoch = r->member_epoch;
	g->share->has_left = g->share->has_expired = false;
	restart_session(m);
	/* A client sends its topics when it joins and after any error, in case it missed a response. */
	if ((r->member_epoch != m->epoch || r->subscribed_topic_names_n >= 0) &&
	    !(response.assignment = heartbeat_assignment(m, c->arena)))
		s->port->fail(s->port, c, GE_UNKNOWN);
	else
		s->port->reply(s->port, c, &response);
}

static void respond_left(struct shard *s, struct group_call *c, void *context)
{
	struct share_group_heartbeat_response response;

	wire_init(&wire_share_group_heartbeat_response, &response);
	response.member_id = ((const heartbeat_request *)context)->member_id;
	response.member_epoch = EPOCH_LEFT;
	s->port->reply(s->port, c, &response);
}

void shard_share_heartbeat(struct shard *s, struct group_call *c, heartbeat_request *r)
{
	must(!s->w.on);
	if (!admit(s, c, r))
		return;
	if (r->member_epoch == EPOCH_LEFT) {
		group_find(s, r->group_id)->share->has_left = true;
		write_member_gone(find_member(group_find(s, r->group_id), r->member_id));
		write_resume(s, c, r, respond_left);
		return;
	}
	if (r->subscribed_topic_names_n > 0)
		r->subscribed_topic_names_n =
			consumer_sort_names(r->subscribed_topic_names, r->subscribed_topic_names_n);
	if (update_member(s, c, r))
		write_resume(s, c, r, respond);
	else
		refuse(s, c, KAFKA_COORDINATOR_NOT_AVAILABLE,
		       "Members have reached the memory limit groups.memory.bytes.");
}

/* ---- ShareGroupDescribe ---- */

int shard_share_describe(struct shard *s, struct str group, struct arena *arena,
			 struct share_group_describe_response_described_group *ret)
{
	struct group *g = group_find(s, group);

	if (!g || !g->share) {
		ret->error_code = KAFKA_GROUP_ID_NOT_FOUND;
		ret->error_message = g ? STR("The group is not a share group.") : STR("There is no such group.");
		return OK;
	}
	seat_members(g);
	ret->group_state = str_of(group_state_name(g));
	ret->group_epoch = ret->assignment_epoch = g->share->epoch;
	ret->assignor_name = STR("simple");
	ret->members = arena_array(arena, (size_t)g->share->members.n + 1, sizeof *ret->members);
	struct share_member **members = sorted_members(g);
	bool fits = ret->members != NULL;

	for (struct share_member **m = members; fits && *m; m++) {
		const share_metadata *v = &(*m)->metadata;
		struct share_group_describe_response_member *to = &ret->members[ret->members_n++];

		*to = (struct share_group_describe_response_member){
			.member_id = (*m)->id, .rack_id = v->rack_id, .client_id = v->client_id,
			.member_epoch = (*m)->epoch < 0 ? g->share->epoch : (*m)->epoch, .client_host = v->client_host,
			.subscribed_topic_names = v->subscribed_topic_names,
			.subscribed_topic_names_n = v->subscribed_topic_names_n,
		};
		fits = assign(*m, arena, &to->assignment);
	}
	mem_free(members);
	return fits ? OK : E_LIMIT;
}
