/*
 * scrape.h - the whole /metrics page: the totals of metrics.h, latencies, topics, partitions and the lag of groups.
 *
 * The query "partitions=false" leaves out the series of single partitions, and "topics=false" those by topic and what
 * clients pushed. "names=msk" and "names=strimzi" add those sets of proto/series.def, and "names=moldau" adds none.
 */
#ifndef BROKER_AGENT_SCRAPE_H
#define BROKER_AGENT_SCRAPE_H

#include "base/buf.h"
#include "broker/agent/series/table.h"
#include "broker/agent/series/time_lag.h"

struct scraper {			/* zero but for env and rates */
	struct role_env *env;
	struct rates *rates;
	struct log_sizes sizes;
	struct time_lags time_lags;
	int running;			/* scrapes that are under way */
};

/*
 * The sets (enum series_set) that the query asks for; 0 if it names an unknown one. A query that names none gets MSK's
 * at the address of a managed broker's open monitoring, which is not the first of metrics.listeners.
 */
unsigned scrape_choose_sets(const struct scraper *scraper, const char *query, bool is_first_address);
/* Calls on_page at once or later. It may take the page's contents. page is NULL if too many scrapes are running. */
void scrape_start(struct scraper *scraper, unsigned sets, const char *query,
		  void (*on_page)(void *ctx, struct buf *page), void *ctx);

#endif
