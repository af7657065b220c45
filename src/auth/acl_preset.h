/* acl_preset.h - the ACLs that an application needs to produce, to consume, or to run Kafka Streams or Connect. */
#ifndef AUTH_ACL_PRESET_H
#define AUTH_ACL_PRESET_H

#include <stddef.h>

#include "auth/records.h"
#include "base/mem.h"

#define ACL_PRESET_OPERATIONS_MAX 5

/* One resource of a preset. A preset may have several rows, which are adjacent. */
struct acl_preset {
	const char *name;		/* the option of `moldau users create` */
	int8_t resource;
	int8_t operations[ACL_PRESET_OPERATIONS_MAX];	/* unused ones are 0 */
	const char *pattern;		/* its name, with % for an application's id; NULL: the value itself */
};

extern const struct acl_preset acl_presets[];
extern const size_t acl_presets_n;

/*
 * Fills `ret` with the row's ACLs for this value, and returns their number. Names are in the arena, or point into the
 * value. Returns 0 if the row takes an application's id, and the value is none. The ACLs are not checked.
 */
int acl_preset_expand(const struct acl_preset *row, struct str principal, struct str value, struct arena *arena,
		      struct acl ret[ACL_PRESET_OPERATIONS_MAX]);
/* Case, dashes and underscores do not matter: DESCRIBE_CONFIGS is DescribeConfigs. Returns 0 for an unknown one. */
int acl_parse_operation(struct str text);

#endif
