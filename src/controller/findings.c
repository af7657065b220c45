/* findings.c - see findings.h. */
#include "controller/findings.h"

#include "base/array.h"

struct finder {
	struct problem_list *list;
	const struct survey *survey;	/* one of the two is NULL */
	const struct meta *meta;
	struct finding_counts counts;
	uint32_t named[PROBLEMS_N];
};

static bool is_alive(const struct finder *f, int32_t id)
{
	const struct survey_broker *surveyed = f->survey ? survey_find_broker(f->survey, id) : NULL;
	const struct meta_broker *known = f->meta && id >= 0 ? meta_broker(f->meta, id) : NULL;

	return surveyed ? surveyed->alive : known && meta_broker_alive(known);
}

static void add_finding(struct finder *f, enum problem_code code, struct str name, int32_t number, const char *detail)
{
	if (f->named[code]++ <= PROBLEMS_LISTED_MAX)
		problem_list_add(f->list, &(struct problem){ code, name, number, detail, 0 }, -1, -1);
}

static void explain_offline(struct finder *f, const struct survey_partition *p)
{
	const struct meta_ids *awaited = p->elr.n ? &p->elr : p->last_known_elr.n ? &p->last_known_elr : &p->replicas;
	int32_t id = awaited->v[0];
	bool all_alive = true;

	for (int32_t i = 0; all_alive && i < awaited->n; i++) {
		id = awaited->v[i];
		all_alive = is_alive(f, id);
	}
	bool is_elsewhere = all_alive && p->elr.n == 0 && p->last_known_elr.n == 1;
	char detail[PROBLEM_DETAIL_BYTES];
	struct text t = text_open(detail, sizeof detail);

	problem_format(&t, is_elsewhere ? "broker {number} had its last copy in another log directory; restore that, "
		       "or run `moldau brokers accept-loss {number}`" : "broker {number}",
		       &(struct problem){ .number = id }, -1);
	add_finding(f, is_elsewhere ? PROBLEM_PARTITION_COPY_MISSING : all_alive ? PROBLEM_PARTITION_NO_LEADER :
		    PROBLEM_PARTITION_OFFLINE, p->topic, p->index, detail);
}

static void add_under_replicated(struct finder *f)
{
	char count[PROBLEM_DETAIL_BYTES];
	struct text t = text_open(count, sizeof count);

	text_i64(&t, f->counts.under_replicated);
	if (f->counts.under_replicated > 0)
		add_finding(f, PROBLEM_UNDER_REPLICATED, STR_NULL, -1, count);
}

static void add_broker_down(struct finder *f, int32_t id, bool has_replicas)
{
	add_finding(f, has_replicas ? PROBLEM_BROKER_DOWN : PROBLEM_BROKER_DOWN_EMPTY, STR_NULL, id, NULL);
}

struct finding_counts findings_from_survey(const struct survey *s, struct problem_list *list)
{
	struct finder f = { .list = list, .survey = s };

	for (const struct survey_broker *b = s->brokers; b < array_end(s->brokers, s->brokers_n); b++)
		if (!b->alive)
			add_broker_down(&f, b->id, b->replicas > 0);
	for (const struct survey_partition *p = s->partitions; p < array_end(s->partitions, s->partitions_n); p++) {
		if (!is_alive(&f, p->leader)) {
			f.counts.offline++;
			explain_offline(&f, p);
		} else {
			f.counts.under_replicated += p->isr.n < p->replicas.n;
		}
	}
	add_under_replicated(&f);
	return f.counts;
}

static bool has_replicas(const struct meta *m, int32_t id)
{
	for (uint32_t t = 0; t < m->topics_n; t++)
		for (int32_t p = 0; p < m->topics[t]->parts_n; p++)
			if (meta_ids_has(&m->topics[t]->parts[p].replicas, id))
				return true;
	return false;
}

void findings_from_metadata(const struct meta *m, struct problem_list *list)
{
	struct finder f = { .list = list, .meta = m };

	for (uint32_t i = 0; i < m->brokers_n; i++)
		if ((m->brokers[i].registered || m->brokers[i].state.present) && !meta_broker_alive(&m->brokers[i]))
			add_broker_down(&f, m->brokers[i].id, has_replicas(m, m->brokers[i].id));
	for (uint32_t i = 0; i < m->brokers_n; i++)
		if (m->brokers[i].kept_out && !meta_broker_alive(&m->brokers[i]))
			add_finding(&f, PROBLEM_BROKER_OTHER_HISTORY, STR_NULL, m->brokers[i].id, NULL);
	for (uint32_t t = 0; t < m->topics_n; t++)
		for (int32_t index = 0; index < m->topics[t]->parts_n; index++) {
			const struct meta_part *p = &m->topics[t]->parts[index];

			if (is_alive(&f, p->leader))
				f.counts.under_replicated += p->isr.n < p->replicas.n;
			else if (p->replicas.n > 0)
				explain_offline(&f, &(struct survey_partition){
					.topic = str_of(m->topics[t]->name), .index = index, .replicas = p->replicas,
					.elr = p->elr, .last_known_elr = p->last_known_elr });
		}
	add_under_replicated(&f);
}
