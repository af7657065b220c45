/* group_config.h - the settings of consumer groups and share groups. Dynamic ones are at /config/groups/<key>. */
#ifndef META_GROUP_CONFIG_H
#define META_GROUP_CONFIG_H

#include "base/conf.h"
#include "base/str.h"
#include "meta/image.h"

#define GROUP_CONFIG_SESSION "consumer.session.timeout.ms"
#define GROUP_CONFIG_HEARTBEAT "consumer.heartbeat.interval.ms"
#define GROUP_CONFIG_SHARE_SESSION "share.session.timeout.ms"
#define GROUP_CONFIG_SHARE_HEARTBEAT "share.heartbeat.interval.ms"
#define GROUP_CONFIG_LOCK "share.record.lock.duration.ms"
#define GROUP_CONFIG_DELIVERY_LIMIT "share.delivery.count.limit"
#define GROUP_CONFIG_RECORD_LOCKS "share.partition.max.record.locks"
#define GROUP_CONFIG_RESET "share.auto.offset.reset"
#define GROUP_CONFIG_ISOLATION "share.isolation.level"
#define GROUP_CONFIG_RENEW "share.renew.acknowledge.enable"
#define GROUP_CONFIG_DELAY "delay.warning.ms"
#define GROUP_CONFIG_KEY_MAX 300	/* so that its path fits META_PATH_MAX */

/* The name of a group's node: its id, with every byte but letters, digits, "-" and "_" as %XX. Null: too long. */
static inline struct str group_config_key(struct str group, char room[GROUP_CONFIG_KEY_MAX])
{
	int32_t len = 0;

	for (int32_t i = 0; i < group.len; i++) {
		unsigned char c = (unsigned char)group.p[i];
		bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
			     c == '_';

		if (len + (plain ? 1 : 3) > GROUP_CONFIG_KEY_MAX)
			return STR_NULL;
		room[len++] = plain ? group.p[i] : (char)'%';
		if (!plain) {
			room[len++] = "0123456789ABCDEF"[c >> 4];
			room[len++] = "0123456789ABCDEF"[c & 15];
		}
	}
	return (struct str){ room, len };
}

/* Parses share.auto.offset.reset. False: it is malformed, and *ret is the default. */
bool group_config_parse_reset(struct str text, enum image_reset *ret, int64_t *ret_ms);
/* The same for delay.warning.ms. */
bool group_config_parse_delay(struct str text, int64_t *ret_ms);
/*
 * Whether group.coordinator.rebalance.protocols lets a group begin to use "consumer" or "streams". So that the setting
 * stops no running application, callers do not apply it to a group that has the protocol.
 */
bool group_protocol_is_offered(const struct conf *conf, const char *protocol);

#endif
