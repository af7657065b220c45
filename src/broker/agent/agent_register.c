/*
 * agent_register.c - this broker and its workers in the quorum: ephemeral nodes of the agent's session.
 *
 *   /brokers/ids/<node.id>              the broker: incarnation, rack, advertised listeners
 *   /brokers/<node.id>/incarnation      with it: its storage, and the settings that the controller needs
 *   /brokers/<node.id>/workers/<n>      each worker whose beat is fresh, made anew with each process of it
 */
#include <stdatomic.h>
#include <stdio.h>

#include "base/be.h"
#include "base/mem.h"
#include "base/text.h"
#include "broker/agent/agent.h"
#include "broker/place.h"
#include "log/log.h"
#include "meta/level.h"
#include "wire/mp.h"

#define RIVAL_WAIT_US 18000000		/* the other session may have a longer timeout than our default */
#define ASKED_US 3000000		/* as for a session (agent.c) */
#define GENERATION_OF_COPY 0		/* below that of every table, so the controller takes it for an old copy */

static struct str self_path(struct agent *a, const char *before, const char *after, int worker, char *room, size_t n)
{
	struct text t = text_open(room, n);

	text_add(&t, before);
	text_i64(&t, a->env->node_id);
	text_add(&t, after);
	if (worker >= 0)
		text_i64(&t, worker);
	return (struct str){ t.p, (int32_t)t.len };
}

static void on_registered(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n);

static struct str advertised_host(const struct agent *a, const struct conf_listener *l)
{
	const char *host = conf_str(a->env->conf, "host.name");

	return l->adv_host.len > 0 ? l->adv_host : host ? str_of(host) : STR("localhost");
}

/* This broker before a restart had its log directory or, if the volume was replaced, its address. */
static bool is_former_self(const struct agent *a, const struct meta_broker *old)
{
	return uuid_eq(&old->details.storage.directory, &a->storage.directory) ||
	       (old->ep_n > 0 && a->listeners_n > 0 && old->ep[0].port == a->listeners[0].adv_port &&
		str_eq(str_of(old->ep[0].host), advertised_host(a, &a->listeners[0])));
}

static uint64_t rival_patience_us(const struct agent *a)
{
	if (!conf_is_set(a->env->conf, "broker.session.timeout.ms"))
		return RIVAL_WAIT_US;
	return (uint64_t)conf_int(a->env->conf, "broker.session.timeout.ms") * 2000;
}

/* Another session holds our node: of a broker that ended just now, or of one that lives and has the same node.id. As
 * Kafka does (DUPLICATE_BROKER_REGISTRATION), it is left alone, and this broker ends when it does not go away.
 * Its own former session is waited for as long as it takes, since each election in the quorum extends it. */
static bool has_rival(struct agent *a, const struct meta_broker *old)
{
	uint64_t now = agent_now_us(a);
	const char *hint = "Give each broker a node.id of its own, or stop the other one.";
	char line[300] = "";

	if (!old || !old->registered) {
		a->rival = 0;
		return false;
	}
	if (old->ep_n > 0)
		snprintf(line, sizeof line, "node.id=%d registered=%s:%u", (int)a->env->node_id, old->ep[0].host,
			 old->ep[0].port);
	if (a->rival != old->owner) {
		a->rival = old->owner;
		a->rival_us = now;
		agent_log(a, LOG_WARN, "a broker with this node.id is registered; waiting for its session to end",
			  line, NULL);
	} else if (now - a->rival_us > rival_patience_us(a) && !is_former_self(a, old)) {
		agent_fail(a, SUPER_UNFIT, "another broker has this node.id and is alive", line, hint);
	}
	return true;
}

static bool advertises(const struct agent *a, const struct meta_broker *b, const struct conf_listener *l)
{
	for (int i = 0; b && i < b->ep_n; i++)
		if (b->ep[i].port == l->adv_port && str_eq(str_of(b->ep[i].host), advertised_host(a, l)))
			return true;
	return false;
}

/*
 * Each machine has such an address of its own, for its local clients. That does not work between brokers: a follower
 * would fetch from itself.
 */
static bool is_own_loopback(const struct agent *a, const struct conf_listener *l)
{
	struct str host = advertised_host(a, l);

	if (l == &a->listeners[conf_inter_broker_listener(a->env->conf, a->listeners, a->listeners_n)])
		return false;
	return l->port == l->adv_port &&
	       (str_is(host, "localhost") || str_is(host, "127.0.0.1") || str_is(host, "::1"));
}

static void note_new_addresses(struct agent *a)
{
	const struct meta_broker *self = meta_broker(a->m, a->env->node_id);

	for (int i = 0; i < a->listeners_n && !a->knows_addresses; i++)
		if (!advertises(a, self, &a->listeners[i]) && !is_own_loopback(a, &a->listeners[i]))
			a->new_addresses |= 1U << i;
	a->knows_addresses = true;
}

/* Describes an address that is new to this broker, and that another running broker advertises. False: there is none. */
static bool find_taken_address(const struct agent *a, char *ret, size_t cap)
{
	for (int i = 0; i < a->listeners_n; i++) {
		const struct conf_listener *l = &a->listeners[i];
		struct str host = advertised_host(a, l);

		for (uint32_t k = 0; k < a->m->brokers_n && (a->new_addresses >> i & 1); k++) {
			const struct meta_broker *b = &a->m->brokers[k];

			if (b->id == a->env->node_id || !b->registered || !advertises(a, b, l))
				continue;
			snprintf(ret, cap, "address=%.*s:%u broker=%d", host.len, host.p, l->adv_port, (int)b->id);
			return true;
		}
	}
	return false;
}

/*
 * Clients and followers would take the other broker for this one. An address belongs to the broker that had it at its
 * last registration, also if that one starts later. The other may just have ended, so it is waited for.
 */
static bool has_taken_address(struct agent *a)
{
	uint64_t now = agent_now_us(a);
	char line[400];

	note_new_addresses(a);
	if (!find_taken_address(a, line, sizeof line)) {
		a->address_taken_us = 0;
		return false;
	}
	if (a->address_taken_us == 0) {
		a->address_taken_us = now;
		agent_log(a, LOG_WARN, "another broker has this broker's address; waiting for its session to end",
			  line, NULL);
	} else if (now - a->address_taken_us > rival_patience_us(a)) {
		agent_fail(a, SUPER_UNFIT, "another broker advertises this broker's address and is alive", line,
			   "Correct advertised.listeners: each broker needs an address of its own.");
	}
	return true;
}

void agent_use_identity_files(struct role_env *env, machine_is_superseded *is_superseded)
{
	struct agent *a = env->role;

	a->is_superseded = is_superseded;
}

/*
 * Each start makes a table. If those of refused starts counted, the directory would soon be too many generations
 * ahead to compare its tables with the accepted one, and would forget the table by which its last copies are known.
 */
static void forget_unused_table(struct agent *a)
{
	struct log_dir_meta meta;

	if (!a->has_unused_table || log_dir_meta_read(a->env->disk, a->env->log_dir, &meta) != OK)
		return;
	meta.table_generation--;
	memmove(meta.table_marks, meta.table_marks + 1, sizeof meta.table_marks - sizeof *meta.table_marks);
	meta.table_marks[LOG_TABLE_MARKS - 1] = 0;
	int err = log_dir_meta_write(a->env->disk, a->env->log_dir, &meta);

	if (err != OK)
		agent_log(a, LOG_WARN, "cannot write meta.properties", err_text(err), "Check the disk of log.dirs.");
}

/*
 * A machine that was replaced may boot again, or get its network back. It has the id, the address and the key of its
 * replacement, and would register as soon as that one restarts. It would then lead partitions at an address that takes
 * clients to the other machine, and keep that one out.
 *
 * The directory alone does not tell, since an earlier volume may return on purpose, with the last copy of a partition.
 * But whoever attaches it uses a new machine, or deletes the identity file.
 */
static bool stays_out_as_replaced(struct agent *a)
{
	const struct uuid *accepted = &meta_broker(a->m, a->env->node_id)->state.storage.directory;
	bool is_copy = uuid_eq(accepted, &a->storage.directory);
	char file[LOG_PATH_MAX], hint[LOG_PATH_MAX + 200];

	if (!a->is_superseded || !a->is_superseded(a->env, is_copy ? NULL : accepted, file, sizeof file))
		return false;

	/* A quorum node that lags behind may still have an earlier directory. */
	if (a->m->zxid < a->restore.position.zxid)
		return true;
	forget_unused_table(a);
	snprintf(hint, sizeof hint,
		 "If this machine was replaced, switch it off. To use this log directory again, stop the broker that "
		 "has the other one, delete %s, and start this broker.", file);
	agent_fail(a, SUPER_UNFIT, is_copy ? "another copy of the log directory has replaced this one" :
					     "another machine has replaced this broker", a->env->log_dir, hint);
	return true;
}

/*
 * With the table from before the replacement, this broker would go on taking records for its sole replicas. And if the
 * cluster accepted that table again, a copy of the directory would remember it, and pass for a restart of this broker.
 */
static bool discards_replaced_table(struct agent *a)
{
	if (a->has_unused_table)
		return false;
	a->failed = true;
	a->env->reset(a->env, "the cluster has accepted another log directory, or another copy of this one");
	return true;
}

static bool may_register(struct agent *a)
{
	/* The position may turn out to be lost, and the metadata from before this session may lack a replacement. */
	if (!a->told || a->anew || a->loading)
		return false;

	/* A restored quorum may have a directory that this one has replaced. */
	if (a->restore.lost || agent_trust(a) != AGENT_OTHER_DIRECTORY)
		return true;
	return !stays_out_as_replaced(a) && !discards_replaced_table(a);
}

/* Until it has, clients find no broker: somebody has to be told. */
static void watch_registration(struct agent *a)
{
	uint64_t now = agent_now_us(a);

	if (a->asked_us == 0)
		a->asked_us = now;
	if (a->asked_told || now - a->asked_us < ASKED_US)
		return;
	a->asked_told = true;
	agent_log(a, LOG_WARN, "the quorum does not register this broker: clients cannot find it",
		  a->asked_err != OK ? err_text(a->asked_err) : "it does not respond",
		  "Registration is retried. See the log of moldau-quorum, and check whether its disk is full.");
}

void agent_load_table_marks(struct agent *a)
{
	struct log_dir_meta meta;

	if (log_dir_meta_read(a->env->disk, a->env->log_dir, &meta) == OK)
		memcpy(a->table_marks, meta.table_marks, sizeof a->table_marks);

	/* A table that was there already is opened before the session, and a new one only after the quorum responds. */
	a->has_unused_table = a->q != NULL;
}

/* By search, because `moldau log repair` raises the generation without a mark. */
static bool remembers_table(const struct agent *a, const struct uuid *table)
{
	for (int i = 0; i < LOG_TABLE_MARKS && a->table_marks[i] != 0; i++)
		if (a->table_marks[i] == be32_get(table->b))
			return true;
	return false;
}

bool agent_is_other_copy(const struct agent *a, const struct meta_storage *accepted)
{
	if (!uuid_eq(&accepted->directory, &a->storage.directory) || uuid_eq(&accepted->table, &a->storage.table))
		return false;
	if (be32_get(accepted->table.b) == 0 || remembers_table(a, &accepted->table))
		return false;
	if (accepted->generation == GENERATION_OF_COPY || accepted->generation > a->storage.generation)
		return true;

	/* An old copy reaches the accepted generation by being started again. But a mark may also be forgotten. */
	int64_t age = a->storage.generation - accepted->generation;

	return age < LOG_TABLE_MARKS && a->table_marks[age] != 0;
}

bool agent_lacks_last_copy(const struct agent *a, const struct meta_part *p)
{
	if (uuid_is_zero(&p->lost_directory) || uuid_eq(&p->lost_directory, &a->storage.directory))
		return false;
	return !remembers_table(a, &p->lost_directory);
}

static enum meta_spare_setting read_spare_setting(const struct conf *c)
{
	if (!conf_is_set(c, SPARE_SETTING))
		return META_SPARE_UNSET;
	return conf_bool(c, SPARE_SETTING) ? META_SPARE_TRUE : META_SPARE_FALSE;
}

static void put_incarnation(const struct agent *a, struct buf *b)
{
	const struct meta_broker *self = meta_broker(a->m, a->env->node_id);
	const struct conf *c = a->env->conf;
	struct meta_incarnation v = {
		.storage = a->storage,
		.rebalance_delay_ms = conf_bool(c, "auto.leader.rebalance.enable") ?
				      conf_int(c, "leader.imbalance.check.interval.seconds") * 1000 : -1,
		.offsets_replicas = (int32_t)conf_int(c, "offsets.topic.replication.factor"),
		.transactions_replicas = (int32_t)conf_int(c, "transaction.state.log.replication.factor"),
		.has_store = conf_has_store(c),
		.level = META_LEVEL_NEWEST,
		.directory_level = a->directory_level,
		.place = broker_place(a->env),
		.inter_broker = 1 + conf_inter_broker_listener(c, a->listeners, a->listeners_n),
		.spare = read_spare_setting(c),
	};

	if (self && agent_is_other_copy(a, &self->state.storage)) {
		v.storage.generation = GENERATION_OF_COPY;
		v.storage.clean = false;
	}
	buf_init(b, 4096);
	meta_put_incarnation(b, &v);
}

static void register_broker(struct agent *a)
{
	const struct meta_broker *old = meta_broker(a->m, a->env->node_id);
	const char *rack = conf_str(a->env->conf, "broker.rack");
	uint8_t pw[16];
	char path[64], details_path[64];
	struct q_op op[4];
	struct buf b, details;
	uint32_t n = 0;
	bool ours = old && old->registered && old->owner != 0 && old->owner == q_session(a->q, pw);

	if (ours && uuid_eq(&old->details.storage.table, &a->storage.table)) {
		a->registered = true;
		return;
	}
	if (!ours && has_rival(a, old))
		return;
	buf_init(&b, 65536);
	mp_put_array(&b, 4);
	mp_put_int(&b, META_FORMAT);
	mp_put_bin(&b, a->incarnation.b, 16);
	mp_put_str(&b, str_of(rack));
	mp_put_array(&b, (uint32_t)a->listeners_n * 4);
	for (int i = 0; i < a->listeners_n; i++) {
		const struct conf_listener *l = &a->listeners[i];

		mp_put_str(&b, l->name);
		mp_put_str(&b, advertised_host(a, l));
		mp_put_int(&b, l->adv_port);
		mp_put_str(&b, l->protocol);
	}
	struct str self = self_path(a, "/brokers/ids/", "", -1, path, sizeof path);
	struct str beside = self_path(a, "/brokers/", "/incarnation", -1, details_path, sizeof details_path);

	put_incarnation(a, &details);
	if (ours)			/* the table was rebuilt within the session: that is a new incarnation */
		op[n++] = (struct q_op){ .kind = Q_DELETE, .path = self, .value = BYTES_NULL, .version = -1 };
	if (ours && old->details.present)
		op[n++] = (struct q_op){ .kind = Q_DELETE, .path = beside, .value = BYTES_NULL, .version = -1 };
	op[n++] = (struct q_op){ .kind = Q_CREATE, .flags = Q_EPHEMERAL, .path = self, .value = { b.p, (int32_t)b.len },
				 .version = -1 };
	op[n++] = (struct q_op){ .kind = Q_CREATE, .flags = Q_EPHEMERAL, .path = beside,
				 .value = { details.p, (int32_t)details.len }, .version = -1 };
	a->registering = true;
	q_multi(a->q, op, n, on_registered, a);
	buf_release(&details);
	buf_release(&b);
}

struct worker_ask {
	struct agent *a;
	int worker;
	bool create;
	uint32_t generation;
};

static void on_worker(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	struct worker_ask *w = ctx;
	uint64_t bit = UINT64_C(1) << w->worker;

	(void)zxid, (void)v, (void)n;
	w->a->workers_asked &= ~bit;
	if (w->create && err == OK) {
		w->a->workers_mine |= bit;
		w->a->worker_gen[w->worker] = w->generation;
	}
	if (!w->create)
		w->a->workers_mine &= ~bit;
	mem_free(w);
}

/* The node of a worker is made anew with each process of it, so that everybody sees a replacement. */
static void register_worker(struct agent *a, int i, bool alive)
{
	uint32_t generation = atomic_load(&bell_life(a->env->bells, (unsigned)i)->generation);
	const struct meta_broker *self = meta_broker(a->m, a->env->node_id);
	uint64_t bit = UINT64_C(1) << i;
	static const uint8_t value[] = { 0x91, META_FORMAT };
	struct q_op op[2];
	char path[64];
	uint32_t n = 0;

	/* The mirror decides: a batch that was sent on a broken connection may be applied after the later ones. */
	bool listed = self && (self->workers & bit);
	bool current = listed && (a->workers_mine & bit) && a->worker_gen[i] == generation;

	if ((a->workers_asked & bit) || (alive ? current : !listed))
		return;
	struct str at = self_path(a, "/brokers/", "/workers/", i, path, sizeof path);
	struct worker_ask *w = mem_alloc(sizeof *w);

	*w = (struct worker_ask){ a, i, alive, generation };
	if (listed)
		op[n++] = (struct q_op){ .kind = Q_DELETE, .path = at, .value = BYTES_NULL, .version = -1 };
	if (alive)
		op[n++] = (struct q_op){ .kind = Q_CREATE, .flags = Q_EPHEMERAL, .path = at,
					 .value = { value, sizeof value }, .version = -1 };
	a->workers_asked |= bit;
	q_multi(a->q, op, n, on_worker, w);
}

static void register_workers(struct agent *a)
{
	uint64_t silent = (uint64_t)conf_int(a->env->conf, "process.hang.timeout.ms") * 3 / 4;
	uint64_t now = agent_now_us(a) / 1000;

	if (!agent_has_level(a))
		return;
	for (int i = 0; i < a->env->workers && i < PROC_WORKERS_MAX; i++) {
		uint64_t beat = bell_last_beat(a->env->bells, (unsigned)i);

		register_worker(a, i, beat > 0 && (now < beat || agent_running_ms(a, now, now - beat) < silent));
	}
}

static void on_registered(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	struct agent *a = ctx;

	(void)zxid, (void)v, (void)n;
	a->registering = false;
	a->registered = err == OK;
	a->asked_err = err;
	if (a->registered)
		register_workers(a);
}

void agent_register(struct agent *a)
{
	if (has_taken_address(a) && !a->registered)
		return;
	if (a->registered) {
		a->asked_us = 0;
		a->asked_told = false;
		a->has_unused_table &= agent_trust(a) != AGENT_TRUSTED;
		register_workers(a);
		return;
	}
	if (agent_is_outvoted(a))
		return;
	if (!a->registering && may_register(a))
		register_broker(a);
	if (a->rival == 0)		/* of that one it is told */
		watch_registration(a);
}
