/* decoders.c - see decoders.h. */
#include "console/decoders.h"

#include <stdio.h>

#include "base/mem.h"
#include "control/attached.h"
#include "control/schemas/own_registry.h"
#include "control/schemas/registries.h"
#include "control/store/records.h"
#include "os/work_os.h"
#include "wire/health_gen.h"

#define JOBS_MAX 64			/* of one cluster */
#define IDLE_MS 60000
#define SWEEP_US 10000000

struct decoder {			/* kept for another registry when it is idle, since threads do not end */
	struct decoder *next;
	struct work_port *thread;
	json_t *record;			/* a reference; setting the registry again makes another. NULL: it is free. */
	struct serde serde;		/* the thread's while there are jobs */
	int jobs;
	uint64_t used_ms;
};

struct decoders {
	const struct console_options *options;
	struct remotes *remotes;
	struct decoder *first;
	json_t *no_registry;		/* stands for the record of the clusters that have none */
	struct loop_timer sweep;
};

static void on_sweep(struct loop_timer *timer)
{
	struct decoders *decoders = timer->user;
	struct loop *loop = decoders->options->control->loop;

	for (struct decoder *decoder = decoders->first; decoder; decoder = decoder->next) {
		if (decoder->record && decoder->jobs == 0 && control_now_ms() - decoder->used_ms >= IDLE_MS) {
			serde_release(&decoder->serde);
			json_decref(decoder->record);
			decoder->record = NULL;
		}
		if (decoder->record)
			loop->calls->timer_set(loop, timer, SWEEP_US);
	}
}

struct decoders *decoders_open(const struct console_options *options, struct remotes *remotes)
{
	struct decoders *decoders = mem_alloc(sizeof *decoders);

	*decoders = (struct decoders){ options, remotes, .no_registry = json_object(),
				       .sweep = { .fire = on_sweep, .user = decoders } };
	return decoders;
}

json_t *decoders_find_registry(const struct decoders *decoders, const char *cluster)
{
	const struct control *control = decoders->options->control;
	json_t *record = registries_choose(control, cluster), *attached = attached_find(control, cluster);

	if (record || !attached || !remotes_advertises(decoders->remotes, attached, KAFKA_CALL_REGISTRY))
		return record;
	return own_registry_get_record(control, cluster);
}

static void on_remote_result(void *ctx, const struct kafka_result *result)
{
	own_registry_end_call(ctx, result->response, "no broker has responded");
}

static void send_remote(void *ctx, json_t *attached, const struct kafka_request *request,
			struct own_registry_call *call)
{
	const struct remote_request remote = { .broker = KAFKA_NO_NODE, .request = *request,
					       .on_done = on_remote_result, .ctx = call };
	char why[CONTROL_WHY_BYTES];

	if (!remotes_call(ctx, attached, &remote, why))
		own_registry_end_call(call, NULL, why);
}

static struct registry *open_registry(const struct decoders *decoders, json_t *record, char *why)
{
	if (own_registry_is_record(record))
		return own_registry_open(decoders->options->control, record, send_remote, decoders->remotes);
	return registries_open(record, why);
}

/* The cluster's own decoder if that has no job, or a free one, or a new one. */
static struct decoder *find_unused(struct decoders *decoders, const json_t *record)
{
	struct decoder *unused = NULL;

	for (struct decoder *decoder = decoders->first; decoder; decoder = decoder->next)
		if (!decoder->record ? !unused : decoder->jobs == 0 &&
		    json_equal(registry_get_cluster_arn(decoder->record), registry_get_cluster_arn(record)))
			unused = decoder;
	if (unused)
		return unused;
	unused = mem_alloc(sizeof *unused);
	unused->thread = work_os_new(decoders->options->loop);
	unused->next = decoders->first;
	decoders->first = unused;
	return unused;
}

static struct decoder *find_or_add_decoder(struct decoders *decoders, json_t *record, char *why)
{
	struct loop *loop = decoders->options->control->loop;
	struct decoder *decoder = decoders->first;
	struct registry *registry = NULL;

	while (decoder && decoder->record != record)
		decoder = decoder->next;
	if (decoder)
		return decoder;
	if (record != decoders->no_registry && !(registry = open_registry(decoders, record, why)))
		return NULL;
	decoder = find_unused(decoders, record);
	serde_release(&decoder->serde);
	json_decref(decoder->record);
	decoder->record = json_incref(record);
	decoder->serde.registry = registry;
	loop->calls->timer_set(loop, &decoders->sweep, SWEEP_US);
	return decoder;
}

static void run_job(struct work *work)
{
	struct decoder_job *job = (struct decoder_job *)work;

	job->run(job->ctx, &job->decoder->serde);
}

static void finish_job(struct work *work)
{
	struct decoder_job *job = (struct decoder_job *)work;

	job->decoder->jobs--;
	job->decoder->used_ms = control_now_ms();
	job->on_done(job->ctx);
}

bool decoders_submit(struct decoders *decoders, json_t *record, struct decoder_job *job, char *why)
{
	struct decoder *decoder = find_or_add_decoder(decoders, record ? record : decoders->no_registry, why);

	if (!decoder)
		return false;
	if (decoder->jobs == JOBS_MAX) {
		(void)snprintf(why, SCHEMA_WHY_BYTES, "Too many requests are waiting to be decoded. Try again.");
		return false;
	}
	decoder->jobs++;
	job->decoder = decoder;
	job->work = (struct work){ .run = run_job, .done = finish_job };
	decoder->thread->submit(decoder->thread, &job->work);
	return true;
}
