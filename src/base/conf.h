/*
 * conf.h - settings: one table of all of them (proto/settings.def), values of a broker's file and
 * command line, checks of values.
 *
 * Names, types, defaults and ranges are Kafka's. Every name that Kafka knows has a class (enum conf_class); any
 * other name is an error that names the nearest known one.
 * Is not: the dynamic settings of the cluster (meta/settings.h lays them over).
 */
#ifndef BASE_CONF_H
#define BASE_CONF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/properties.h"
#include "base/str.h"

enum conf_type {			/* numbers of DescribeConfigs */
	CONF_BOOLEAN = 1, CONF_STRING, CONF_INT, CONF_SHORT, CONF_LONG, CONF_DOUBLE, CONF_LIST,
	CONF_CLASS, CONF_PASSWORD,
};

enum conf_mode {			/* how it may be changed while the broker runs */
	CONF_READ_ONLY,
	CONF_ON_RELOAD,			/* by its file only: no setting of the cluster, Kafka's tools do not offer it */
	CONF_CLUSTER_WIDE,
};

struct conf_def {
	const char *name;
	const char *def;		/* NULL: not set */
	const char *valid;		/* "": anything; "1..", "-1|1..9", "a|b" (of a list: each element) */
	const char *synonyms;		/* of a topic setting: broker settings "a,b*60000", first found wins */
	const char *doc;
	enum conf_type type;
	enum conf_mode mode;
	bool no_effect;			/* checked, stored and described only; doc says why */
};

extern const struct conf_def conf_defs[];		/* of a broker */
extern const uint32_t conf_defs_n;
extern const struct conf_def conf_topic_defs[];
extern const uint32_t conf_topic_defs_n;

/* NULL: no such setting. */
const struct conf_def *conf_def(struct str name);
const struct conf_def *conf_topic_def(struct str name);
/* An old topic setting that is accepted and dropped (message.format.version ...). */
bool conf_topic_is_foreign(struct str name);

/*
 * Kafka's broker settings that have no row in conf_defs. Tools ask for them by name, and expect an entry. *at: start
 * with 0. There are at most conf_described_max.
 */
bool conf_next_described(uint32_t *at, struct conf_def *ret);
extern const uint32_t conf_described_max;
/* Whether the value of such a setting is kept, for conf_ignored_str(). */
bool conf_keeps_ignored(struct str name);

#define CONF_ERR_BYTES 512

enum conf_class {
	CONF_CLASS_WORKS,
	CONF_CLASS_NO_EFFECT,
	CONF_CLASS_PLUGIN,		/* the value names a Java class */
	CONF_CLASS_REFUSED,
	CONF_CLASS_UNKNOWN,
};
/* The class of a broker setting with this value. Unless it works, why[CONF_ERR_BYTES] gets a message for the user. */
enum conf_class conf_classify(struct str name, struct str value, char *why);
/* Whether that class is CONF_CLASS_PLUGIN. Cheap enough for requests with very many names. */
bool conf_is_plugin(struct str name, struct str value);

/* OK, or E_BAD with Kafka's words in err[CONF_ERR_BYTES]. */
int conf_check_value(const struct conf_def *d, struct str value, char *err);
/* Without the blanks around it: as a value is checked and has its effect. */
struct str conf_trim(struct str s);
bool conf_parse_int(struct str s, int64_t *ret);
bool conf_parse_bool(struct str s, bool *ret);
bool conf_parse_double(struct str s, double *ret);
/* Next element of a comma list, trimmed; false at the end. *at: start with 0. */
bool conf_list_next(struct str list, int32_t *at, struct str *ret);

#define CONF_IGNORED 1			/* accepted, no effect; err says so */

struct conf;				/* the static settings of one broker */

struct conf *conf_open(void);		/* all defaults */
void conf_free(struct conf *c);
/*
 * OK, CONF_IGNORED, E_NOENT (unknown, err names the nearest) or E_BAD (value). A Java plugin class is CONF_IGNORED
 * here, and conf_check() refuses it if the broker has TLS, SASL or ACLs.
 */
int conf_set(struct conf *c, struct str name, struct str value, char *err);
/*
 * The settings of a file, parsed or as text. Stops at the first error (err begins with "FILE:LINE: "); what is
 * ignored is told to on_warning.
 */
int conf_apply(struct conf *c, const struct properties *settings, char *err,
	       void (*on_warning)(void *ctx, const char *msg), void *ctx);
int conf_parse(struct conf *c, const char *file, const char *text, size_t len, char *err,
	       void (*on_warning)(void *ctx, const char *msg), void *ctx);
/* Rules between settings; OK or E_BAD with err. Call after the last conf_set(). */
int conf_check(const struct conf *c, char *err);

/* Whether a reload may change it: all but what is read-only, and quorum.bootstrap. */
bool conf_is_reloaded(const struct conf_def *d);
/*
 * Takes over from `from` what a reload may change;
 * on_difference is told of each setting that differs.
 * Values taken out stay readable until conf_free(). Returns how many were taken.
 */
uint32_t conf_reload(struct conf *c, const struct conf *from,
		     void (*on_difference)(void *ctx, const struct conf_def *d, bool taken), void *ctx);
/* What was set, as a properties file. */
void conf_dump(const struct conf *c, struct buf *b);

/* By name; a name that is not in the table is a programmer's error. Unset numbers are -1. */
int64_t conf_int(const struct conf *c, const char *name);
bool conf_bool(const struct conf *c, const char *name);
const char *conf_str(const struct conf *c, const char *name);	/* NULL: not set */
bool conf_is_set(const struct conf *c, const char *name);	/* by file or command line */
const char *conf_ignored_str(const struct conf *c, const char *name);	/* NULL: not set */
int32_t conf_node_id(const struct conf *c);	/* node.id, else broker.id */
const char *conf_log_dir(const struct conf *c);	/* log.dirs, else log.dir; one folder after conf_check() */
/* Tiered storage is switched on, and the settings name a directory, or a bucket and its endpoint. */
bool conf_has_store(const struct conf *c);

static inline bool conf_has_registry(const struct conf *c)
{
	return conf_list_next(str_of(conf_str(c, "schema.registry.listeners")), &(int32_t){ 0 }, &(struct str){ 0 });
}

#define CONF_LISTENERS_MAX 16
struct conf_listener {
	struct str name, host;		/* views into the settings; host may be empty: all addresses */
	uint16_t port;			/* 0: any that is free; the settings in force name it */
	struct str protocol;		/* of listener.security.protocol.map */
	struct str adv_host;		/* of advertised.listeners, else host; empty: this machine's name */
	uint16_t adv_port;
};
/* Number of listeners, or E_BAD with err. */
int conf_listeners(const struct conf *c, struct conf_listener *v, char *err);

/* Index of the listener over which brokers talk to each other. */
int conf_inter_broker_listener(const struct conf *c, const struct conf_listener *v, int n);
/* The value of listener.name.LISTENER.[MECHANISM.]NAME; NULL: not set. mechanism may be NULL. */
const char *conf_listener_str(const struct conf *c, struct str listener, const char *mechanism, const char *name);
/* Of such a name, NAME if it is a setting that a listener can have of its own; otherwise null. */
struct str conf_listener_setting(struct str name);

#endif
