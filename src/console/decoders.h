/*
 * decoders.h - runs the console's work with schemas off the loop, since a registry or a record may take seconds.
 *
 * Each cluster whose registry is in use has a thread and a moldau-schema process, so one delays only its own pages.
 * The clusters without a registry share one.
 */
#ifndef CONSOLE_DECODERS_H
#define CONSOLE_DECODERS_H

#include "console/remote.h"
#include "io/work.h"
#include "schema/serde.h"

struct decoder_job {			/* embedded by the caller */
	struct work work;
	struct decoder *decoder;
	void (*run)(void *ctx, struct serde *serde);	/* on the thread */
	void (*on_done)(void *ctx);	/* in the loop */
	void *ctx;
};

/* The options and the remotes must outlive it. */
struct decoders *decoders_open(const struct console_options *options, struct remotes *remotes);
/* The record of the registry that was set for the cluster, or else of its own, or NULL. */
json_t *decoders_find_registry(const struct decoders *decoders, const char *cluster);
/*
 * record: from decoders_find_registry(), or NULL for work without one. Returns false, with why (SCHEMA_WHY_BYTES), if
 * the job will not be run.
 */
bool decoders_submit(struct decoders *decoders, json_t *record, struct decoder_job *job, char *why);

#endif
