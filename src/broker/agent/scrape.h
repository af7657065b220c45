/*
 * scrape.h - the whole /metrics page: the totals of metrics.h, latencies, topics, partitions and the lag of groups.
 *
 * The query "partitions=false" leaves out the series of single partitions, and "topics=false" the traffic by topic
 * and what clients pushed.
 */
#ifndef BROKER_AGENT_SCRAPE_H
#define BROKER_AGENT_SCRAPE_H

#include "base/buf.h"
#include "broker/agent/log_sizes.h"

struct scraper {			/* zero but for env */
	struct role_env *env;
	struct log_sizes sizes;
	int running;			/* scrapes that wait for other brokers */
};

/* Calls on_page at once or later. It may take the page's contents. page is NULL if too many scrapes are running. */
void scrape_start(struct scraper *scraper, const char *query, void (*on_page)(void *ctx, struct buf *page), void *ctx);

#endif
