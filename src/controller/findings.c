/* findings.c - see findings.h. */
#include "controller/findings.h"

#include "base/array.h"
#include "controller/spare_findings.h"
#include "meta/balancing.h"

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
		problem_list_add(f->list, &(struct problem){ .code = code, .name = name, .number = number,
							     .detail = detail }, -1, -1);
}

static int32_t find_broker_down(const struct finder *f, const struct meta_ids *ids)
{
	for (int32_t i = 0; i < ids->n; i++)
		if (!is_alive(f, ids->v[i]))
			return ids->v[i];
	return -1;
}

/* An election waits for the candidates that have not reported, and then for any other replica. */
static int32_t find_awaited_broker(const struct finder *f, const struct survey_partition *p,
				   const struct meta_ids *reported)
{
	const struct meta_ids *sets[] = { &p->elr, &p->last_known_elr, &p->replicas };
	int32_t silent = -1;

	for (size_t k = 0; k < sizeof sets / sizeof sets[0]; k++) {
		int32_t down = find_broker_down(f, sets[k]);

		if (down >= 0)
			return down;
		for (int32_t i = 0; i < sets[k]->n && silent < 0; i++)
			silent = meta_ids_has(reported, sets[k]->v[i]) ? -1 : sets[k]->v[i];
	}
	return silent >= 0 ? silent : p->replicas.v[0];
}

/* Such a replica has reported, and waits for the others. Only its broker knows that. */
static bool has_doubtful_replicas(const struct finder *f, int32_t id)
{
	for (const listed_problem *problem = f->list->v; problem < array_end(f->list->v, f->list->n); problem++)
		if (problem->reporter == id && str_is(problem->code, problem_types[PROBLEM_REPLICA_DOUBTFUL].code))
			return true;
	return false;
}

/* A survey does not show which replicas have reported, so `reported` is empty for it. */
static void explain_offline(struct finder *f, const struct survey_partition *p, const struct meta_ids *reported)
{
	int32_t last = p->elr.n == 0 && p->last_known_elr.n == 1 ? p->last_known_elr.v[0] : -1;
	bool is_elsewhere = is_alive(f, last) && !meta_ids_has(reported, last) && !has_doubtful_replicas(f, last);
	int32_t id = is_elsewhere ? last : find_awaited_broker(f, p, reported);
	char detail[PROBLEM_DETAIL_BYTES];
	struct text t = text_open(detail, sizeof detail);

	problem_format(&t, is_elsewhere ? "broker {number} had its last copy in another log directory; bring it back, "
					  "or run `moldau brokers accept-loss {number}`" :
					  "{number}",
		       &(struct problem){ .number = id }, -1);
	add_finding(f, is_elsewhere ? PROBLEM_PARTITION_COPY_MISSING : is_alive(f, id) ? PROBLEM_PARTITION_NO_LEADER :
											 PROBLEM_PARTITION_OFFLINE,
		    p->topic, p->index, detail);
}

/* The replicas of the mask `optional` are being added by the balancer, which is no fault and nobody's task. */
static bool is_under_replicated(const struct meta_ids *replicas, const struct meta_ids *isr, unsigned optional)
{
	for (int32_t i = 0; i < replicas->n && isr->n < replicas->n; i++)
		if (!(optional >> i & 1) && !meta_ids_has(isr, replicas->v[i]))
			return true;
	return false;
}

static void add_under_replicated(struct finder *f)
{
	char count[PROBLEM_DETAIL_BYTES];
	struct text t = text_open(count, sizeof count);

	text_i64(&t, f->counts.under_replicated);
	text_add(&t, f->counts.under_replicated == 1 ? " partition has" : " partitions have");
	if (f->counts.under_replicated > 0)
		add_finding(f, PROBLEM_UNDER_REPLICATED, STR_NULL, -1, count);
}

static void add_broker_down(struct finder *f, int32_t id, enum broker_role role, bool has_replicas)
{
	/* No partition misses it, and it is reported as a spare that is not ready. */
	if (role != BROKER_ACTIVE && !has_replicas)
		return;
	add_finding(f, has_replicas ? PROBLEM_BROKER_DOWN : PROBLEM_BROKER_DOWN_EMPTY, STR_NULL, id, NULL);
}

struct finding_counts findings_from_survey(const struct survey *s, struct problem_list *list)
{
	struct finder f = { .list = list, .survey = s };

	if (s->brokers_n == 0)
		add_finding(&f, PROBLEM_NO_BROKERS, STR_NULL, -1, NULL);
	for (const struct survey_broker *b = s->brokers; b < array_end(s->brokers, s->brokers_n); b++)
		if (!b->alive)
			add_broker_down(&f, b->id, b->role,
					b->replicas > 0 || (s->is_partial && b->role != BROKER_SPARE));
	for (const struct survey_partition *p = s->partitions; p < array_end(s->partitions, s->partitions_n); p++) {
		if (!is_alive(&f, p->leader)) {
			f.counts.offline++;
			explain_offline(&f, p, &(struct meta_ids){ .n = 0 });
		} else {
			f.counts.under_replicated += is_under_replicated(&p->replicas, &p->isr, p->optional);
		}
	}
	add_under_replicated(&f);
	return f.counts;
}

void findings_from_metadata(const struct meta *m, struct problem_list *list)
{
	struct finder f = { .list = list, .meta = m };

	for (uint32_t i = 0; i < m->brokers_n; i++)
		if ((m->brokers[i].registered || m->brokers[i].state.present) && !meta_broker_alive(&m->brokers[i]))
			add_broker_down(&f, m->brokers[i].id, meta_broker_role(m, m->brokers[i].id),
					spare_count_replicas(m, m->brokers[i].id).partitions > 0);
	for (uint32_t i = 0; i < m->brokers_n; i++)
		if (m->brokers[i].kept_out && !meta_broker_alive(&m->brokers[i]))
			add_finding(&f, PROBLEM_BROKER_OTHER_HISTORY, STR_NULL, m->brokers[i].id, NULL);
	for (uint32_t t = 0; t < m->topics_n; t++)
		for (int32_t index = 0; index < m->topics[t]->parts_n; index++) {
			const struct meta_part *p = &m->topics[t]->parts[index];
			unsigned optional = meta_balancing_owns(m, m->topics[t], index) ? p->adding : 0;

			if (is_alive(&f, p->leader))
				f.counts.under_replicated += is_under_replicated(&p->replicas, &p->isr, optional);
			else if (p->replicas.n > 0)
				explain_offline(&f, &(struct survey_partition){
					.topic = str_of(m->topics[t]->name), .index = index, .replicas = p->replicas,
					.elr = p->elr, .last_known_elr = p->last_known_elr }, &p->reported);
		}
	add_under_replicated(&f);
	spare_find_problems(m, list);
}
