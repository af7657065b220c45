/* letter_target.c - decides whether a group's dead letters may be written to its topic; see share_letters.h. */
#include "base/strings.h"
#include "broker/coordinator/share/share_letters.h"
#include "broker/security.h"
#include "wire/kafka_release.h"

/* Clients take no part in this, so it does not depend on kafka.version, which no managed cluster has at 4.4. */
bool letters_are_supported(const struct gproc *p)
{
	int16_t lowered = image_limits(p->im).features.lowered[FEATURE_SHARE];

	return feature_level(FEATURE_SHARE, KAFKA_RELEASE_LATEST, lowered) >= FEATURE_SHARE_DEAD_LETTERS;
}

static bool author_may(struct gproc *p, struct bytes author, enum acl_operation operation, enum acl_resource resource,
		       struct str name)
{
	if (author.len < 0)
		return true;
	return security_allows(p->env, author, operation, resource, name);
}

/* One of them has chosen that records are copied, and the other where to. */
bool letters_may_copy(struct gproc *p, const struct image_dead_letters *conf, struct str source)
{
	if (!author_may(p, conf->topic_author, ACL_READ, ACL_TOPIC, source))
		return false;
	return author_may(p, conf->copy_author, ACL_READ, ACL_TOPIC, source);
}

static bool may_create(struct gproc *p, const struct image_dead_letters *conf)
{
	if (author_may(p, conf->topic_author, ACL_CREATE, ACL_TOPIC, conf->topic))
		return true;
	return author_may(p, conf->topic_author, ACL_CREATE, ACL_CLUSTER, STR(ACL_CLUSTER_NAME));
}

static enum letter_target refuse(struct text *why, struct str topic, const char *reason)
{
	text_printf(why, "the topic %.*s%s", TEXT_STR(topic), reason);
	return TARGET_REFUSED;
}

enum letter_target letter_target_find(struct gproc *p, const struct image_dead_letters *conf, struct image_topic *ret,
				      struct text *why)
{
	if (!str_has_prefix(conf->topic, conf->prefix)) {
		refuse(why, conf->topic, " must have the brokers' " DEAD_LETTERS_PREFIX ", which is ");
		text_str(why, conf->prefix);
		return TARGET_REFUSED;
	}
	if (!image_topic_by_name(p->im, conf->topic, ret)) {
		if (!conf->auto_create)
			return refuse(why, conf->topic, " does not exist; create it with " DEAD_LETTERS_ENABLE "=true");
		if (!may_create(p, conf))
			return refuse(why, conf->topic, " does not exist, and whoever named it may not create it; "
							"create it with " DEAD_LETTERS_ENABLE "=true");
		return TARGET_TO_CREATE;
	}
	if (!conf->topic_enabled || ret->internal)
		return refuse(why, conf->topic, " needs " DEAD_LETTERS_ENABLE "=true");
	if (topic_is_restoring(ret->mirror))
		return refuse(why, conf->topic, " is being restored");
	if (mirror_is_read_only(ret->mirror))
		return refuse(why, conf->topic, " is a mirror, and read-only until it is promoted");
	return TARGET_READY;
}
