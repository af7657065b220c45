/* group_config.c - see group_config.h. */
#include "meta/group_config.h"

#include "base/strings.h"

#define BY_DURATION "by_duration:"
#define DURATION_MS_MAX (INT64_C(1) << 60)
#define DELAY_MS_MIN 1000		/* a smaller number was probably meant as seconds or minutes */

/* The units of ISO 8601 that Java's Duration takes, in their order. */
static const struct {
	char letter;
	int64_t ms;
} units[] = { { 'D', 86400000 }, { 'H', 3600000 }, { 'M', 60000 }, { 'S', 1000 } };

enum { UNIT_DAYS, UNIT_HOURS, UNIT_SECONDS = 3 };

static char upper_at(struct str text, int32_t at)
{
	char c = at < text.len ? text.p[at] : '\0';

	return c >= 'a' && c <= 'z' ? (char)(c - 'a' + 'A') : c;
}

static bool digit_at(struct str text, int32_t at)
{
	return at < text.len && text.p[at] >= '0' && text.p[at] <= '9';
}

/* A number and a unit from *unit to last_unit. Adds it to *ms, and moves *at and *unit past it. */
static bool parse_component(struct str text, int32_t *at, int *unit, int last_unit, int64_t *ms)
{
	int64_t number = 0, fraction_ms = 0;
	int32_t first = *at;

	for (; digit_at(text, *at) && number < DURATION_MS_MAX / 10; ++*at)
		number = number * 10 + (text.p[*at] - '0');
	bool has_fraction = *at > first && upper_at(text, *at) == '.';

	if (*at == first)
		return false;
	*at += has_fraction;
	for (int64_t scale = 100; has_fraction && digit_at(text, *at); ++*at, scale /= 10)
		fraction_ms += scale * (text.p[*at] - '0');
	while (*unit <= last_unit && units[*unit].letter != upper_at(text, *at))
		++*unit;
	if (*unit > last_unit || (has_fraction && *unit != UNIT_SECONDS) || number > DURATION_MS_MAX / units[*unit].ms)
		return false;
	*ms += number * units[(*unit)++].ms + fraction_ms;
	++*at;
	return true;
}

/* PnDTnHnMn.nS, with at least one of the components. */
static bool parse_duration(struct str text, int64_t *ret_ms)
{
	int32_t at = 1;
	int unit = UNIT_DAYS;

	*ret_ms = 0;
	if (upper_at(text, 0) != 'P' ||
	    (upper_at(text, at) != 'T' && !parse_component(text, &at, &unit, UNIT_DAYS, ret_ms)))
		return false;
	if (at == text.len)
		return true;
	if (upper_at(text, at++) != 'T')
		return false;
	unit = UNIT_HOURS;
	do {
		if (!parse_component(text, &at, &unit, UNIT_SECONDS, ret_ms))
			return false;
	} while (at < text.len);
	return true;
}

bool group_config_parse_reset(struct str text, enum image_reset *ret, int64_t *ret_ms)
{
	const struct str prefix = STR(BY_DURATION);

	text = conf_trim(text);
	*ret_ms = 0;
	*ret = str_is(text, "earliest") ? IMAGE_RESET_EARLIEST : IMAGE_RESET_LATEST;
	if (*ret == IMAGE_RESET_EARLIEST || str_is(text, "latest"))
		return true;
	if (text.len < prefix.len || !str_eq((struct str){ text.p, prefix.len }, prefix) ||
	    !parse_duration((struct str){ text.p + prefix.len, text.len - prefix.len }, ret_ms))
		return false;
	*ret = IMAGE_RESET_BY_DURATION;
	return true;
}

bool group_config_parse_delay(struct str text, int64_t *ret_ms)
{
	if (conf_parse_int(conf_trim(text), ret_ms) && (*ret_ms == -1 || *ret_ms == 0 || *ret_ms >= DELAY_MS_MIN))
		return true;
	*ret_ms = 0;
	return false;
}

bool group_protocol_is_offered(const struct conf *conf, const char *protocol)
{
	struct str list = conf_trim(str_of(conf_str(conf, "group.coordinator.rebalance.protocols"))), one;

	if (list.len <= 0)
		return true;
	for (int32_t at = 0; conf_list_next(list, &at, &one);)
		if (str_is_nocase(one, protocol))
			return true;
	return false;
}
