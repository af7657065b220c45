/* pattern.c - see pattern.h. */
#include "broker/coordinator/pattern.h"

#include "base/assert.h"
#include "base/mem.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdio.h>

#define MATCH_STEPS_MAX 100000		/* about a millisecond */
#define MATCH_HEAP_KIB_MAX 4096

struct pattern {
	pcre2_code *code;
	pcre2_match_context *limits;
	pcre2_match_data *match;
	bool exhausted;
};

struct pattern *pattern_compile(struct str expression, char ret_error[PATTERN_ERROR_BYTES])
{
	const uint32_t options = PCRE2_ANCHORED | PCRE2_ENDANCHORED | PCRE2_UTF | PCRE2_MATCH_INVALID_UTF;
	uint32_t back_references = 0;
	PCRE2_SIZE error_at;
	int error;
	pcre2_code *code = pcre2_compile((PCRE2_SPTR)(expression.len > 0 ? expression.p : ""),
					 expression.len > 0 ? (size_t)expression.len : 0, options, &error, &error_at,
					 NULL);

	if (!code) {
		if (ret_error)
			pcre2_get_error_message(error, (PCRE2_UCHAR *)ret_error, PATTERN_ERROR_BYTES);
		return NULL;
	}
	pcre2_pattern_info(code, PCRE2_INFO_BACKREFMAX, &back_references);
	if (back_references > 0) {
		if (ret_error)
			snprintf(ret_error, PATTERN_ERROR_BYTES, "back references are not supported");
		pcre2_code_free(code);
		return NULL;
	}
	struct pattern *p = mem_alloc(sizeof *p);

	p->code = code;
	p->limits = pcre2_match_context_create(NULL);
	p->match = pcre2_match_data_create(1, NULL);
	must(p->limits && p->match);	/* out of memory, as in mem_alloc() */
	pcre2_set_match_limit(p->limits, MATCH_STEPS_MAX);
	pcre2_set_heap_limit(p->limits, MATCH_HEAP_KIB_MAX);
	return p;
}

void pattern_free(struct pattern *p)
{
	if (!p)
		return;
	pcre2_match_data_free(p->match);
	pcre2_match_context_free(p->limits);
	pcre2_code_free(p->code);
	mem_free(p);
}

bool pattern_matches(struct pattern *p, struct str text)
{
	if (p->exhausted || text.len < 0)
		return false;
	int result = pcre2_match(p->code, (PCRE2_SPTR)(text.len > 0 ? text.p : ""), (size_t)text.len, 0, 0, p->match,
				 p->limits);

	p->exhausted = result < 0 && result != PCRE2_ERROR_NOMATCH;
	return result >= 0;
}

bool pattern_exhausted(const struct pattern *p)
{
	return p->exhausted;
}
