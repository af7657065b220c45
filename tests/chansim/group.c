/* group.c - the channel's consumer group, and what restores do to it. See world.h. */
#include <stdio.h>

#include "base/minmax.h"
#include "base/vector.h"
#include "world.h"

static void keep_state(void)
{
	world.group.since_ms = world.now_ms;
	vector_push(world.group_states, world.group_states_n, world.group_states_capacity, world.group);
}

void group_delete(void)
{
	world.group = (struct group_state){ 0 };
	keep_state();
}

void group_restore(int64_t point_ms, const int64_t *ends, bool leaves_marks)
{
	struct group_state *group = &world.group;
	char room[RESTORE_MARK_METADATA_BYTES];

	*group = (struct group_state){ 0 };
	for (size_t i = 0; i < world.group_states_n && world.group_states[i].since_ms <= point_ms; i++)
		*group = world.group_states[i];
	for (size_t i = 0; i < group->n; i++) {
		struct str marked = restore_mark_add(str_of(group->metadata[i]), ends[i], room);

		group->offsets[i] = min(group->offsets[i], ends[i]);
		if (leaves_marks)
			(void)snprintf(group->metadata[i], sizeof group->metadata[i], "%.*s", marked.len, marked.p);
		trace("partition %zu of the group: %lld, %s", i, (long long)group->offsets[i], group->metadata[i]);
	}
	keep_state();
}

int group_serve_read(struct source *source, struct group_offset *ret, size_t n, char *ret_note, char *why)
{
	struct process *p = process_of(source, source);
	enum fate fate = request_begin(p, SERVICE_CLUSTER, why);

	ret_note[0] = 0;
	for (size_t i = 0; i < n; i++) {
		struct str note = str_of(i < world.group.n ? world.group.metadata[i] : "");

		ret[i].offset = i < world.group.n ? world.group.offsets[i] : SOURCE_NO_OFFSET;
		ret[i].mark = restore_mark_take(&note);
		if (i == 0)
			(void)snprintf(ret_note, SOURCE_NOTE_BYTES, "%.*s", note.len, note.p);
	}
	p->histories_seen = world.histories_n;
	return request_end(p, fate, OK);
}

int group_serve_commit(struct source *source, const int64_t *offsets, size_t n, const char *note, char *why)
{
	struct process *p = process_of(source, source);
	enum fate fate = request_begin(p, SERVICE_CLUSTER, why);

	/* BACKUP-21: after a take-back, brokers refuse a consumer that has not fetched its offsets since. */
	if (fate == FATE_REFUSED || (world.history == HISTORY_RESTORED && p->histories_seen != world.histories_n))
		return request_end(p, fate, E_IO);
	if (world.now_ms < world.missing_until_ms)
		return request_end(p, fate, E_IO);
	world.group.n = max(world.group.n, n);
	for (size_t i = 0; i < n; i++) {
		world.group.offsets[i] = offsets[i];
		(void)snprintf(world.group.metadata[i], sizeof world.group.metadata[i], "%s", i == 0 ? note : "");
	}
	keep_state();
	return request_end(p, fate, OK);
}
