/* conf.c - checks of values, a broker's static settings. */
#include "base/conf.h"

#include <string.h>

#include "base/assert.h"
#include "base/conf_rules.h"
#include "base/mem.h"
#include "base/text.h"

struct old_value {
	struct old_value *next;
	char *text;
};

struct conf {
	struct old_value *old;		/* replaced by a reload; somebody may still look at them */
	char skipped[CONF_ERR_BYTES];	/* the message about the last Java class that was skipped */
	struct properties of_listeners;	/* listener.name.*, with names in lower case */
	struct properties ignored;	/* see conf_keeps_ignored() */
	char *value[];			/* one for each of conf_defs; NULL: the default */
};

static bool blank(char ch)
{
	return (unsigned char)ch <= ' ';	/* as Java's String.trim() */
}

struct str conf_trim(struct str s)
{
	while (s.len > 0 && blank(s.p[0]))
		s.p++, s.len--;
	while (s.len > 0 && blank(s.p[s.len - 1]))
		s.len--;
	return s;
}

bool conf_parse_int(struct str s, int64_t *ret)
{
	uint64_t v = 0, max = INT64_MAX;
	int32_t i = 0;

	s = conf_trim(s);
	if (s.len > 0 && (s.p[0] == '-' || s.p[0] == '+'))
		i++;
	if (i == s.len || s.len < 0)
		return false;
	if (s.p[0] == '-')
		max++;
	for (; i < s.len; i++) {
		if (s.p[i] < '0' || s.p[i] > '9')
			return false;
		uint64_t d = (uint64_t)(s.p[i] - '0');

		if (v > (max - d) / 10)
			return false;
		v = v * 10 + d;
	}
	*ret = s.p[0] == '-' ? (int64_t)(0 - v) : (int64_t)v;
	return true;
}

bool conf_parse_double(struct str s, double *ret)
{
	double v = 0;
	int32_t i = 0, digits = 0;
	int64_t exp = 0, scale = 0;

	s = conf_trim(s);
	bool minus = s.len > 0 && s.p[0] == '-';

	if (minus || (s.len > 0 && s.p[0] == '+'))
		i++;
	if (s.len > 0 && memchr("dDfF", s.p[s.len - 1], 4))	/* Java's type suffix */
		s.len--;
	for (; i < s.len && ((s.p[i] >= '0' && s.p[i] <= '9') || s.p[i] == '.'); i++) {
		if (s.p[i] == '.') {
			if (scale < 0 || (i + 1 < s.len && memchr(s.p + i + 1, '.', (size_t)(s.len - i - 1))))
				return false;
			scale = 0;
			digits += 1000;		/* from now on digits are behind the point */
			continue;
		}
		v = v * 10 + (s.p[i] - '0');
		if (digits >= 1000)
			scale++;
		digits++;
	}
	if (digits % 1000 == 0)
		return false;
	if (i < s.len && (s.p[i] == 'e' || s.p[i] == 'E')) {
		if (!conf_parse_int((struct str){ s.p + i + 1, s.len - i - 1 }, &exp) || exp > 400 || exp < -400)
			return false;
		i = s.len;
	}
	if (i != s.len)
		return false;
	for (exp -= scale; exp > 0; exp--)
		v *= 10;
	for (; exp < 0; exp++)
		v /= 10;
	*ret = minus ? -v : v;
	return true;
}

bool conf_parse_bool(struct str s, bool *ret)
{
	char low[6] = "";

	s = conf_trim(s);
	if (s.len < 4 || s.len > 5)
		return false;
	for (int32_t i = 0; i < s.len; i++)
		low[i] = (char)(s.p[i] >= 'A' && s.p[i] <= 'Z' ? s.p[i] + 32 : s.p[i]);
	if (strcmp(low, "true") != 0 && strcmp(low, "false") != 0)
		return false;
	*ret = low[0] == 't';
	return true;
}

bool conf_list_next(struct str list, int32_t *at, struct str *ret)
{
	while (*at < list.len) {
		int32_t end = *at;

		while (end < list.len && list.p[end] != ',')
			end++;
		*ret = conf_trim((struct str){ list.p + *at, end - *at });
		*at = end + 1;
		if (ret->len > 0)
			return true;
	}
	return false;
}

/* ---- checks ---- */

/* Splits off the part before the next | of a rule. */
static struct str next_choice(const char **rule)
{
	const char *end = strchr(*rule, '|');
	struct str s = { *rule, (int32_t)(end ? (size_t)(end - *rule) : strlen(*rule)) };

	*rule = end ? end + 1 : *rule + s.len;
	return s;
}

static bool is_choice(const char *rule, struct str v)
{
	while (*rule)
		if (str_eq(next_choice(&rule), v))
			return true;
	return false;
}

/* The range "lo..hi" of a rule's part; open ends are infinite, a plain number is both ends. */
static void range(struct str part, double *lo, double *hi)
{
	int32_t dots = 0;

	*lo = -1e300;
	*hi = 1e300;
	while (dots + 1 < part.len && !(part.p[dots] == '.' && part.p[dots + 1] == '.'))
		dots++;
	if (dots + 1 >= part.len) {
		must(conf_parse_double(part, lo));
		*hi = *lo;
		return;
	}
	must(conf_parse_double((struct str){ part.p, dots }, lo));
	if (part.len > dots + 2)
		must(conf_parse_double((struct str){ part.p + dots + 2, part.len - dots - 2 }, hi));
}

static int bad(char *reason, const char *why, struct str more)
{
	struct text t = text_open(reason, CONF_ERR_BYTES);

	text_add(&t, why);
	if (more.len > 0)
		text_str(&t, more);
	return E_BAD;
}

static int check_number(const struct conf_def *d, double v, char *err)
{
	double lo = 0, hi = 0;
	const char *rule = d->valid;
	struct str part = STR_NULL;

	if (!*rule)
		return OK;
	while (*rule) {
		part = next_choice(&rule);
		range(part, &lo, &hi);
		if (v >= lo && v <= hi)
			return OK;
	}
	int32_t dots = 0;

	while (dots + 1 < part.len && !(part.p[dots] == '.' && part.p[dots + 1] == '.'))
		dots++;
	if (v < lo)
		return bad(err, "Value must be at least ", (struct str){ part.p, dots });
	return bad(err, "Value must be no more than ",
		   (struct str){ part.p + dots + 2, part.len - dots - 2 });
}

static int check_choice(const struct conf_def *d, struct str value, char *err)
{
	if (!*d->valid || is_choice(d->valid, value))
		return OK;

	char list[CONF_ERR_BYTES];
	struct text t = text_open(list, sizeof list);
	const char *rule = d->valid;

	while (*rule) {
		text_str(&t, next_choice(&rule));
		if (*rule)
			text_add(&t, ", ");
	}
	return bad(err, "String must be one of: ", str_of(list));
}

/* *fault becomes the part of the value that is wrong: all of it, or one element of a list. */
static int check_value(const struct conf_def *d, struct str *fault, char *err)
{
	struct str value = conf_trim(*fault);
	int64_t i;
	double f;
	bool b;

	*fault = value;
	switch (d->type) {
	case CONF_BOOLEAN:
		return conf_parse_bool(value, &b) ? OK
			: bad(err, "Expected value to be either true or false", STR_NULL);
	case CONF_INT:
	case CONF_SHORT:
	case CONF_LONG: {
		int64_t max = d->type == CONF_INT ? INT32_MAX : d->type == CONF_SHORT ? INT16_MAX : INT64_MAX;

		if (!conf_parse_int(value, &i) || i > max || i < -max - 1)
			return bad(err, "Not a number of type ",
				   d->type == CONF_INT ? STR("INT") :
				   d->type == CONF_SHORT ? STR("SHORT") : STR("LONG"));
		return check_number(d, (double)i, err);
	}
	case CONF_DOUBLE:
		if (!conf_parse_double(value, &f))
			return bad(err, "Not a number of type DOUBLE", STR_NULL);
		return check_number(d, f, err);
	case CONF_LIST:
		for (int32_t at = 0; conf_list_next(value, &at, fault);)
			if (check_choice(d, *fault, err) != OK)
				return E_BAD;
		return OK;
	case CONF_STRING:
	case CONF_CLASS:
	case CONF_PASSWORD:
		return check_choice(d, value, err);
	}
	return E_BAD;
}

bool conf_value_is_valid(const struct conf_def *d, struct str value, char *reason)
{
	return check_value(d, &value, reason) == OK;
}

int conf_check_value(const struct conf_def *d, struct str value, char *err)
{
	char reason[CONF_ERR_BYTES];

	if (check_value(d, &value, reason) == OK)
		return OK;
	struct text t = text_open(err, CONF_ERR_BYTES);

	text_printf(&t, "Invalid value %.*s for configuration %s: %s", TEXT_STR(value), d->name, reason);
	return E_BAD;
}

/* ---- a broker's settings ---- */

struct conf *conf_open(void)
{
	return mem_alloc(sizeof(struct conf) + conf_defs_n * sizeof(char *));
}

void conf_free(struct conf *c)
{
	if (!c)
		return;
	for (uint32_t i = 0; i < conf_defs_n; i++)
		mem_free(c->value[i]);
	properties_release(&c->of_listeners);
	properties_release(&c->ignored);
	for (struct old_value *o = c->old, *next; o; o = next) {
		next = o->next;
		mem_free(o->text);
		mem_free(o);
	}
	mem_free(c);
}

/* Kafka compares listener names and protocols in upper case. Host names, which follow "://", stay as written. */
static void normalize_listener_names(const struct conf_def *d, char *value)
{
	static const char *const settings[] = { "listeners", "advertised.listeners", "listener.security.protocol.map",
						"inter.broker.listener.name", "controller.listener.names" };
	bool applies = false, in_name = true;

	for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
		applies |= strcmp(d->name, settings[i]) == 0;
	for (char *p = value; applies && *p; p++) {
		in_name = *p == ',' || (in_name && *p != '/');
		if (in_name && *p >= 'a' && *p <= 'z')
			*p = (char)(*p - 'a' + 'A');
	}
}

static void lower_case(char *text)
{
	for (; *text; text++)
		if (*text >= 'A' && *text <= 'Z')
			*text = (char)(*text - 'A' + 'a');
}

static void set_for_listener(struct conf *c, struct str name, struct str value)
{
	char *key = mem_strdup(name.p, (size_t)name.len), *text = mem_strdup(value.p, (size_t)value.len);

	lower_case(key);
	properties_set(&c->of_listeners, key, (size_t)name.len, text);
	mem_free(key);
	mem_free(text);
}

const char *conf_listener_str(const struct conf *c, struct str listener, const char *mechanism, const char *name)
{
	char key[CONF_ERR_BYTES];
	struct text t = text_open(key, sizeof key);

	text_add(&t, "listener.name.");
	text_str(&t, listener);
	text_add(&t, ".");
	text_add(&t, mechanism ? mechanism : "");
	text_add(&t, mechanism ? "." : "");
	text_add(&t, name);
	lower_case(key);
	const struct property *p = properties_find(&c->of_listeners, key);

	return p ? p->value : NULL;
}

/*
 * Some values go into the broker's registration, which has 64 KiB, and into responses, whose strings have 32 KiB. The
 * others, certificates among them, only have to fit into the file of the settings in force.
 */
static int check_length(struct str name, struct str value, char *err)
{
	static const struct {
		const char *name;
		int32_t bytes_max;
	} short_settings[] = {
		{ "broker.rack", 1024 },
		{ "host.name", 1024 },
		{ "cluster.id", 1024 },
		{ "listeners", 8192 },
		{ "advertised.listeners", 8192 },
		{ "listener.security.protocol.map", 8192 },
	};
	int32_t bytes_max = 512 << 10;

	for (size_t i = 0; i < sizeof short_settings / sizeof *short_settings; i++)
		if (str_is(name, short_settings[i].name))
			bytes_max = short_settings[i].bytes_max;
	if (value.len <= bytes_max)
		return OK;
	struct text t = text_open(err, CONF_ERR_BYTES);

	text_printf(&t, "The value of %.*s has %d bytes. Shorten it to at most %d", TEXT_STR(name), value.len,
		    bytes_max);
	return E_BAD;
}

int conf_set(struct conf *c, struct str name, struct str value, char *err)
{
	name = conf_trim(name);
	value = conf_trim(value);

	const struct conf_def *d = conf_def(name);
	enum conf_class class = conf_classify(name, value, err);

	if (class == CONF_CLASS_PLUGIN)
		memcpy(c->skipped, err, strlen(err) + 1);
	if (class == CONF_CLASS_UNKNOWN || class == CONF_CLASS_REFUSED)
		return class == CONF_CLASS_UNKNOWN ? E_NOENT : E_BAD;
	if (check_length(name, value, err) != OK)
		return E_BAD;
	if (d) {
		char **slot = &c->value[d - conf_defs];

		if (conf_check_value(d, value, err) != OK)
			return E_BAD;
		mem_free(*slot);
		*slot = mem_strdup(value.p, (size_t)value.len);
		normalize_listener_names(d, *slot);
	} else if (class == CONF_CLASS_WORKS && conf_listener_setting(name).len > 0) {
		set_for_listener(c, name, value);
	} else if (conf_keeps_ignored(name)) {
		char *text = mem_strdup(value.p, (size_t)value.len);

		properties_set(&c->ignored, name.p, (size_t)name.len, text);
		mem_free(text);
	}
	return class == CONF_CLASS_WORKS ? OK : CONF_IGNORED;
}

int conf_apply(struct conf *c, const struct properties *settings, char *err,
	       void (*on_warning)(void *ctx, const char *msg), void *ctx)
{
	for (uint32_t i = 0; i < settings->n; i++) {
		const struct property *p = &settings->v[i];
		char why[CONF_ERR_BYTES];
		int rc = conf_set(c, str_of(p->name), str_of(p->value), why);

		if (rc == OK)
			continue;
		property_message(p, why, err, CONF_ERR_BYTES);
		if (rc < 0)
			return rc;
		if (on_warning)
			on_warning(ctx, err);
	}
	return OK;
}

int conf_parse(struct conf *c, const char *file, const char *text, size_t len, char *err,
	       void (*on_warning)(void *ctx, const char *msg), void *ctx)
{
	struct properties settings = { 0 };
	int rc = properties_parse(&settings, file, text, len, err, CONF_ERR_BYTES);

	if (rc == OK)
		rc = conf_apply(c, &settings, err, on_warning, ctx);
	properties_release(&settings);
	return rc;
}

static bool same_text(const char *a, const char *b)
{
	return a == b || (a && b && strcmp(a, b) == 0);
}

static bool same_properties(const struct properties *a, const struct properties *b)
{
	for (uint32_t i = 0; a->n == b->n && i < a->n; i++) {
		const struct property *other = properties_find(b, a->v[i].name);

		if (!other || !same_text(other->value, a->v[i].value))
			return false;
	}
	return a->n == b->n;
}

bool conf_is_reloaded(const struct conf_def *d)
{
	/*
	 * Only the file may change quorum.bootstrap, so it is read-only to clients. If it also needed a restart, a
	 * broker that outlived the replacement of each quorum node at a new address would find none of them.
	 */
	return d->mode != CONF_READ_ONLY || strcmp(d->name, "quorum.bootstrap") == 0;
}

uint32_t conf_reload(struct conf *c, const struct conf *from,
		     void (*on_difference)(void *ctx, const struct conf_def *d, bool taken), void *ctx)
{
	static const struct conf_def of_listeners = { .name = "listener.name.*" };
	uint32_t n = 0;

	if (on_difference && !same_properties(&c->of_listeners, &from->of_listeners))
		on_difference(ctx, &of_listeners, false);
	for (uint32_t i = 0; i < conf_defs_n; i++) {
		bool takes = conf_is_reloaded(&conf_defs[i]);

		if (same_text(c->value[i], from->value[i]))
			continue;
		if (on_difference)
			on_difference(ctx, &conf_defs[i], takes);
		if (!takes)
			continue;
		if (c->value[i]) {
			struct old_value *o = mem_alloc(sizeof *o);

			*o = (struct old_value){ c->old, c->value[i] };
			c->old = o;
		}
		c->value[i] = from->value[i] ? mem_strdup(from->value[i], strlen(from->value[i])) : NULL;
		n++;
	}
	return n;
}

void conf_dump(const struct conf *c, struct buf *b)
{
	for (uint32_t i = 0; i < conf_defs_n; i++)
		if (c->value[i])
			property_write(b, conf_defs[i].name, c->value[i]);
	for (uint32_t i = 0; i < c->of_listeners.n; i++)
		property_write(b, c->of_listeners.v[i].name, c->of_listeners.v[i].value);
	for (uint32_t i = 0; i < c->ignored.n; i++)
		property_write(b, c->ignored.v[i].name, c->ignored.v[i].value);
}

const char *conf_ignored_str(const struct conf *c, const char *name)
{
	const struct property *p = properties_find(&c->ignored, name);

	return p ? p->value : NULL;
}

static uint32_t idx_of(const char *name)
{
	const struct conf_def *d = conf_def(str_of(name));

	must(d != NULL);	/* a name in our own code that is not in settings.def */
	return (uint32_t)(d - conf_defs);
}

const char *conf_str(const struct conf *c, const char *name)
{
	uint32_t i = idx_of(name);

	return c->value[i] ? c->value[i] : conf_defs[i].def;
}

bool conf_is_set(const struct conf *c, const char *name)
{
	return c->value[idx_of(name)] != NULL;
}

int64_t conf_int(const struct conf *c, const char *name)
{
	int64_t v = -1;
	const char *s = conf_str(c, name);

	if (s)
		must(conf_parse_int(str_of(s), &v));
	return v;
}

bool conf_bool(const struct conf *c, const char *name)
{
	bool v = false;
	const char *s = conf_str(c, name);

	if (s)
		must(conf_parse_bool(str_of(s), &v));
	return v;
}

/* ---- listeners ---- */

static int refuse(char *err, const char *what, struct str s)
{
	struct text t = text_open(err, CONF_ERR_BYTES);

	text_add(&t, what);
	if (s.len > 0)
		text_printf(&t, ": %.*s", TEXT_STR(s));
	return E_BAD;
}

/* "NAME://HOST:PORT"; the host may be empty or in brackets. */
static int parse_endpoint(struct str s, struct str *name, struct str *host, uint16_t *port, char *err)
{
	int32_t at = 0, colon = s.len - 1;
	int64_t n;

	while (at + 2 < s.len && memcmp(s.p + at, "://", 3) != 0)
		at++;
	while (colon > at + 2 && s.p[colon] != ':')
		colon--;
	if (at + 2 >= s.len || at == 0 || colon < at + 3 ||
	    !conf_parse_int((struct str){ s.p + colon + 1, s.len - colon - 1 }, &n) || n < 0 || n > 65535)
		return refuse(err, "not a listener of the form NAME://HOST:PORT", s);
	*name = (struct str){ s.p, at };
	*host = (struct str){ s.p + at + 3, colon - at - 3 };
	if (host->len > 2 && host->p[0] == '[' && host->p[host->len - 1] == ']') {
		host->p++;
		host->len -= 2;
	}
	*port = (uint16_t)n;
	return OK;
}

/* Protocol of a listener name in the map; a name that is a protocol needs no entry. */
static bool protocol_of(struct str map, struct str name, struct str *ret)
{
	struct str one;

	for (int32_t at = 0; conf_list_next(map, &at, &one);) {
		const char *colon = memchr(one.p, ':', (size_t)one.len);
		int32_t n = colon ? (int32_t)(colon - one.p) : 0;

		if (colon && str_eq(conf_trim((struct str){ one.p, n }), name)) {
			*ret = conf_trim((struct str){ colon + 1, one.len - n - 1 });
			return true;
		}
	}
	return false;
}

/* A server.properties of a combined Kafka node has the listener of its controller among the others. */
static bool is_controllers(const struct conf *c, struct str name)
{
	struct str list = str_of(conf_str(c, "controller.listener.names")), one;

	for (int32_t at = 0; conf_list_next(list, &at, &one);)
		if (str_eq(one, name))
			return true;
	return false;
}

int conf_listeners(const struct conf *c, struct conf_listener *v, char *err)
{
	struct str list = str_of(conf_str(c, "listeners")), adv = str_of(conf_str(c, "advertised.listeners"));
	struct str map = str_of(conf_str(c, "listener.security.protocol.map")), one;
	int n = 0;

	for (int32_t at = 0; conf_list_next(list, &at, &one);) {
		struct conf_listener l = { 0 };

		if (parse_endpoint(one, &l.name, &l.host, &l.port, err) != OK)
			return E_BAD;
		if (is_controllers(c, l.name))
			continue;
		if (n == CONF_LISTENERS_MAX)
			return refuse(err, "too many listeners", STR_NULL);
		v[n] = l;
		if (!protocol_of(map, v[n].name, &v[n].protocol))
			return refuse(err, "listener name is not in listener.security.protocol.map", v[n].name);
		for (int i = 0; i < n; i++)
			if (str_eq(v[i].name, v[n].name))
				return refuse(err, "two listeners have the same name", v[n].name);
		v[n].adv_host = str_is(v[n].host, "0.0.0.0") || str_is(v[n].host, "::") ? STR("") : v[n].host;
		v[n].adv_port = v[n].port;
		n++;
	}
	for (int32_t at = 0; conf_list_next(adv, &at, &one);) {
		struct str name, host;
		uint16_t port;
		int i = 0;

		if (parse_endpoint(one, &name, &host, &port, err) != OK)
			return E_BAD;
		if (is_controllers(c, name))
			continue;
		while (i < n && !str_eq(v[i].name, name))
			i++;
		if (i == n)
			return refuse(err, "advertised.listeners names a listener that is not in listeners", name);
		if (str_is(host, "0.0.0.0"))
			return refuse(err, "advertised.listeners cannot use 0.0.0.0", one);
		v[i].adv_host = host;
		v[i].adv_port = port > 0 ? port : v[i].port;
	}
	return n > 0 ? n : refuse(err, "listeners is empty", STR_NULL);
}

int conf_inter_broker_listener(const struct conf *c, const struct conf_listener *v, int n)
{
	struct str name = str_of(conf_str(c, "inter.broker.listener.name"));
	struct str protocol = str_of(conf_str(c, "security.inter.broker.protocol"));

	for (int i = 0; i < n; i++)
		if (str_eq(v[i].name, name.len > 0 ? name : protocol))
			return i;
	for (int i = 0; name.len <= 0 && i < n; i++)
		if (str_eq(v[i].protocol, protocol))
			return i;
	return 0;
}

/* Without a setting that was skipped, a broker that restricts access may do so differently than the file says. */
static int check_skipped(const struct conf *c, const struct conf_listener *v, int n, char *err)
{
	const char *authorizer = conf_str(c, "authorizer.class.name");
	bool secured = authorizer && *authorizer;

	for (int i = 0; i < n; i++)
		secured |= !str_is(v[i].protocol, "PLAINTEXT");
	return secured && c->skipped[0] ? refuse(err, c->skipped, STR_NULL) : OK;
}

int32_t conf_node_id(const struct conf *c)
{
	return (int32_t)conf_int(c, conf_is_set(c, "node.id") ? "node.id" : "broker.id");
}

const char *conf_log_dir(const struct conf *c)
{
	return conf_str(c, conf_is_set(c, "log.dir") && !conf_is_set(c, "log.dirs") ? "log.dir" : "log.dirs");
}

static int check_log_dir(const struct conf *c, char *err)
{
	struct str dirs = str_of(conf_log_dir(c)), one;
	int32_t at = 0;

	if (!conf_list_next(dirs, &at, &one))
		return refuse(err, "log.dirs is empty", STR_NULL);
	if (!conf_list_next(dirs, &at, &one))
		return OK;
	return refuse(err, "log.dirs names more than one directory, and partitions cannot be spread over several yet; "
			   "name one, for instance on a volume that joins the disks", dirs);
}

bool conf_has_store(const struct conf *c)
{
	const char *root = conf_str(c, "rsm.config.storage.root");
	const char *bucket = conf_str(c, "rsm.config.storage.s3.bucket.name");
	const char *endpoint = conf_str(c, "rsm.config.storage.s3.endpoint.url");

	return conf_bool(c, "remote.log.storage.system.enable") &&
	       ((root && *root) || (bucket && *bucket && endpoint && *endpoint));
}

int conf_check(const struct conf *c, char *err)
{
	struct conf_listener v[CONF_LISTENERS_MAX];
	int n = conf_listeners(c, v, err);

	if (n < 0 || check_skipped(c, v, n, err) != OK || check_log_dir(c, err) != OK)
		return E_BAD;
	int64_t node = conf_int(c, "node.id"), broker = conf_int(c, "broker.id");

	if (node < 0 && broker < 0)
		return refuse(err, "node.id must be set, to 0 or more", STR_NULL);
	if (conf_is_set(c, "node.id") && conf_is_set(c, "broker.id") && node != broker)
		return refuse(err, "node.id and broker.id differ", STR_NULL);
	if (conf_int(c, "group.min.session.timeout.ms") > conf_int(c, "group.max.session.timeout.ms"))
		return refuse(err, "group.min.session.timeout.ms is above group.max.session.timeout.ms", STR_NULL);
	return OK;
}
