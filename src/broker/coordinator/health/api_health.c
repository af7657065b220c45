/* api_health.c - DescribeGroupHealth. The worker has checked the groups; topics and transactions are checked here. */
#include "broker/coordinator/api_group.h"
#include "broker/coordinator/health/health.h"
#include "broker/security.h"
#include "group/health/findings.h"

static bool shows_topic(void *ctx, struct str name)
{
	const struct greq *q = ctx;

	return security_allows(q->p->env, q->identity, ACL_DESCRIBE, ACL_TOPIC, name);
}

static bool shows_transaction(void *ctx, struct str transactional_id)
{
	const struct greq *q = ctx;

	return security_allows(q->p->env, q->identity, ACL_DESCRIBE, ACL_TRANSACTIONAL_ID, transactional_id);
}

/* It does not wait for the high watermark, because it must work while commits do not. */
void api_describe_group_health(struct greq *q)
{
	struct describe_group_health_request *request = q->msg;
	int32_t n = api_distinct(q, request->group_ids, request->group_ids_n);
	struct describe_group_health_response response = { .groups_n = n };
	const struct report_access access = { shows_topic, shows_transaction, q };
	const struct lag_watch *watch = group_health_watch(q->p);

	response.groups = api_room(q, n, sizeof *response.groups);
	for (int32_t i = 0; !q->full && i < n; i++) {
		group_health_report *report = &response.groups[i];

		*report = (group_health_report){ .group_id = request->group_ids[i], .watched_ms = -1 };
		const struct gshard *sh = groups_shard(q->p, report->group_id, &report->error_code);

		if (!sh)
			continue;
		report->watched_ms = watch->now_ms - (int64_t)(sh->load_us / 1000);
		q->full |= shard_group_health(sh->s, watch, request->with_details, &access, &q->arena, report) != OK;
	}
	api_answer(q, &response);
}
