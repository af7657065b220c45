/* audit.c - the registry's lines of the audit trail, in the form of the workers' (auth/audit_line.h). */
#include "auth/audit_changes.h"
#include "auth/audit_line.h"
#include "broker/audit_queue.h"
#include "broker/cluster_time.h"
#include "broker/registry/registry.h"
#include "broker/security.h"

#define REFUSALS_PER_SECOND 10

/* A client that retries repeats its refusal many times a second. */
static bool admits_refusal(struct registry_process *p)
{
	uint64_t second = registry_now_us(p) / 1000000;

	if (second != p->audit.second) {
		p->audit.second = second;
		p->audit.refusals = 0;
	}
	return ++p->audit.refusals <= REFUSALS_PER_SECOND;
}

void registry_audit(struct registry_process *p, const struct registry_event *event)
{
	char room[AUDIT_LINE_BYTES], resource_room[REGISTRY_SUBJECT_BYTES_MAX + 16];
	struct text line = text_open(room, sizeof room), resource = text_open(resource_room, sizeof resource_room);
	bool may_be_made = audit_may_have_changed(event->result);
	struct registry_audit *s = &p->audit;

	if (!may_be_made && !admits_refusal(p)) {
		s->dropped++;
		return;
	}
	if (event->subject)
		text_printf(&resource, "Subject:%s", event->subject);
	else
		text_add(&resource, "SchemaRegistry");
	audit_line_add(&line, "principal", event->principal);
	audit_line_add(&line, "address", str_of(event->peer));
	audit_line_add(&line, "action", str_of(event->action));
	audit_line_add(&line, "resource", str_of(resource_room));
	audit_line_add(&line, "detail", str_of(event->detail));
	audit_line_add(&line, "result", str_of(event->result));
	if (s->dropped > 0)
		text_printf(&line, " dropped=%u", s->dropped);
	s->dropped = 0;
	p->env->log(p->env, LOG_INFO, "audit", room, NULL);
	(void)security_refresh(p->env);
	if (!p->env->security->state->collects_audit_events)
		return;
	if (s->not_queued > 0)
		text_printf(&line, " onlyInBrokerLog=%u", s->not_queued);
	text_add(&line, " time=");
	text_i64(&line, cluster_now_ms(p->env));
	s->not_queued = audit_queue_append(p->env, str_of(room), may_be_made) ? 0 : s->not_queued + 1;
}
