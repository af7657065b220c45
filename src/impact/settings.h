/*
 * settings.h - the impact of a change of a topic's or a broker's settings. See impact.h.
 *
 * Each side of the comparison lists the values of all sources, also those that are overridden. The strongest source
 * counts, and within one source the finer unit, as in Kafka. A harm was asked for if the value that counts afterwards
 * is one that the change itself sets. It is a side effect if that value only comes to light because another is removed.
 * A listener's own setting, listener.name.LISTENER.[MECHANISM.]NAME, has the rules of NAME.
 */
#ifndef IMPACT_SETTINGS_H
#define IMPACT_SETTINGS_H

#include "impact/impact.h"

#define OPEN_SETTING "allow.everyone.if.no.acl.found"

enum impact_source {			/* the numbers of DescribeConfigs */
	IMPACT_TOPIC = 1,
	IMPACT_BROKER,
	IMPACT_BROKER_DEFAULTS,
	IMPACT_FILE,			/* or a managed cluster's configuration */
	IMPACT_DEFAULT,
};

struct impact_setting {
	struct str name;		/* of a topic setting, or of a broker setting */
	struct str value;		/* null: the broker hides it */
	enum impact_source source;
};

struct impact_settings {		/* starts zeroed */
	struct impact_setting *v;
	int32_t n;
	bool is_complete;		/* a setting without an entry has its built-in default; else it is not known */
};

/* Whether a change of this topic or broker setting can do harm. For any other, nothing needs to be read. */
bool impact_watches_setting(struct str name);
/* Copies the entry, which replaces one of the same name and source. Settings that are not watched are left out. */
void impact_put_setting(struct arena *arena, struct impact_settings *settings, struct impact_setting entry);
/* Removes the entry of this name and source, if there is one. */
void impact_drop_setting(struct impact_settings *settings, struct str name, enum impact_source source);
struct impact_settings impact_copy_settings(struct arena *arena, const struct impact_settings *settings);

void impact_of_topic_settings(struct impact *impact, struct str topic, const struct impact_settings *before,
			      const struct impact_settings *after);
void impact_of_broker_settings(struct impact *impact, const struct impact_settings *before,
			       const struct impact_settings *after);

/*
 * Whether changing this topic setting lets more records be deleted, or protects them less, under any cleanup policy.
 * Every change of the policy itself counts.
 */
bool impact_weakens_topic(struct str name, struct str before, struct str after);

#endif
