/* The hours and the patterns that an operator gives the balancer. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/rng.h"
#include "control/balancing/rules.h"

Test(balancing_rules, hours)
{
	static const char *const wrong[] = { "", "3", "3-", "-3", "3-3", "24-1", "0-25", "1-2,", ",1-2", "1-2 ",
					     "001-2", "1:00-2:00", "1--2", "+1-2" };

	cr_assert_eq(rules_parse_hours("0-24"), 0xffffff);
	cr_assert_eq(rules_parse_hours("22-6"), 0xc0003f);
	cr_assert_eq(rules_parse_hours("23-0"), 0x800000);
	cr_assert_eq(rules_parse_hours("01-03,13-14"), 0x002006);
	for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
		cr_assert_eq(rules_parse_hours(wrong[i]), 0, "%s", wrong[i]);
}

Test(balancing_rules, any_set_of_hours_can_be_written)
{
	struct rng rng;

	rng_init(&rng, 1);
	for (int i = 0; i < 2000; i++) {
		uint32_t hours = 1 + rng_below(&rng, 0xffffff);
		char text[256] = "";
		int len = 0;

		for (int hour = 0; hour < 24; hour++)
			if (hours >> hour & 1)
				len += snprintf(text + len, sizeof text - len, "%s%d-%d", len ? "," : "",
						hour, hour + 1);
		cr_assert_eq(rules_parse_hours(text), hours, "%s", text);
		text[rng_below(&rng, len)] = rng_below(&rng, 256);
		cr_assert_leq(rules_parse_hours(text), 0xffffff);
	}
}

Test(balancing_rules, patterns)
{
	cr_assert(rules_is_pattern("logs-*") && rules_is_pattern("a.b_?"));
	cr_assert(!rules_is_pattern("") && !rules_is_pattern("a b") && !rules_is_pattern("(a|b)"));
}
