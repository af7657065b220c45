/* damage.c - the storage process reports damaged replicas, and sets one aside when the agent asks. */
#include "part/recovery/damage.h"

#include <stdio.h>

#include "broker/storage/storage.h"
#include "log/log.h"

#define LINE_BYTES 1024

static void describe(const struct part_key *key, const struct part_damage *d, char line[LINE_BYTES])
{
	int n = snprintf(line, LINE_BYTES, "%s-%d: ", key->topic, key->partition);
	size_t room = LINE_BYTES - (size_t)n;
	long long first = d->first_offset;
	long long last = d->end_offset - 1;

	if (d->err != OK)
		(void)snprintf(line + n, room, "the segment with offset %lld cannot be read: %s",
			       first, err_text(d->err));
	else if (d->bytes == 0)
		(void)snprintf(line + n, room, "offsets %lld to %lld: a segment file is missing or too short",
			       first, last);
	else
		(void)snprintf(line + n, room,
			       "offsets %lld to %lld: %llu damaged bytes at position %llu of %020llu.log",
			       first, last, (unsigned long long)d->bytes, (unsigned long long)d->pos,
			       (unsigned long long)d->segment);
}

static void report(struct storage *st, uint32_t slot, const struct part_damage *d)
{
	struct role_env *env = st->env;
	struct log_path directory;
	struct part_key key;
	char detail[LINE_BYTES];
	char hint[LINE_BYTES];

	part_slot_key(env->table, slot, &key);
	describe(&key, d, detail);
	log_path_folder(&directory, env->log_dir, key.topic, key.partition);
	(void)snprintf(hint, sizeof hint, "If another replica is in sync, this one is copied from it again. Otherwise "
		       "restore the files, or see what `moldau log repair %s` would drop.", directory.s);
	env->log(env, LOG_ERROR,
		 part_slot_state(env->table, slot) == PART_ONLINE ? "durable records are damaged or missing" :
		 "durable records are damaged or missing; the replica is offline and its files are kept", detail, hint);
}

static void discard(struct storage *st, uint32_t slot)
{
	struct role_env *env = st->env;
	struct part_key key;
	char detail[LINE_BYTES];
	int err = part_discard_damaged(env->table, slot);

	st->unsettled = true;
	if (err == E_AGAIN || err == E_NOENT)
		return;
	if (err) {
		if (st->discard_error != err)
			storage_say(st, slot, "a damaged replica cannot be set aside", err, "Check the disk.");
		st->discard_error = err;
		return;
	}
	part_slot_key(env->table, slot, &key);
	(void)snprintf(detail, sizeof detail, "%s-%d", key.topic, key.partition);
	env->log(env, LOG_WARN, "a damaged replica was set aside and is copied from the leader again", detail,
		 "Delete its *-damaged directory in log.dirs once the replica is in sync. But if the leader lacked "
		 "committed records (replica_diverged), that directory may have their only copy.");
}

static bool skip_missing_start(struct storage *st, uint32_t slot)
{
	struct image_topic topic;
	struct part_damage damage;
	struct part_conf conf;
	struct part_key key;
	char detail[LINE_BYTES];

	/* Without retention the oldest segments hold live values, which only an operator may give up. */
	if (!storage_conf(st, slot, &conf, &topic) || !(topic.conf.cleanup & CLEANUP_DELETE) ||
	    !part_skip_missing_start(st->env->table, slot, &damage))
		return false;
	part_slot_key(st->env->table, slot, &key);
	describe(&key, &damage, detail);
	st->env->log(st->env, LOG_ERROR, "durable records are damaged or missing; the log now starts after them",
		     detail,
		     "Find out what removes files in log.dirs, such as a cleaner of temporary files, and stop it.");
	bell_nudge(st->env->bells, PROC_AGENT);
	return true;
}

void damage_look(struct storage *st, uint32_t slot)
{
	struct part_damage damage;

	switch (part_damage_state(st->env->table, slot)) {
	case PART_DAMAGE_SUSPECTED:
	case PART_DAMAGE_FOUND:
		if (!skip_missing_start(st, slot) && part_confirm_damage(st->env->table, slot, &damage))
			report(st, slot, &damage);
		bell_nudge(st->env->bells, PROC_AGENT);
		break;
	case PART_DAMAGE_DISCARD:
		discard(st, slot);
		break;
	case PART_DAMAGE_CONFIRMED:
		(void)skip_missing_start(st, slot);
		break;
	case PART_INTACT:
		break;
	}
}
