/*
 * dead_letters.h - the settings of a share group's dead letters [KIP-1191], in the tree and in the image.
 *
 * Brokers write dead letters with their own permissions. So that nobody borrows those, each of the two settings is
 * stored with its author: the identity (broker/security.h) of whoever set it last, percent-encoded, under a name that
 * clients can neither see nor set. A setting that was made on a broker without logins has no author.
 */
#ifndef META_DEAD_LETTERS_H
#define META_DEAD_LETTERS_H

#include "meta/group_config.h"

#define DEAD_LETTERS_TOPIC "errors.deadletterqueue.topic.name"		/* of a group */
#define DEAD_LETTERS_COPY "errors.deadletterqueue.copy.record.enable"
#define DEAD_LETTERS_TOPIC_AUTHOR "author." DEAD_LETTERS_TOPIC
#define DEAD_LETTERS_COPY_AUTHOR "author." DEAD_LETTERS_COPY
#define DEAD_LETTERS_ENABLE "errors.deadletterqueue.group.enable"	/* of a topic */
#define DEAD_LETTERS_PREFIX "errors.deadletterqueue.topic.name.prefix"	/* of a broker */
#define DEAD_LETTERS_AUTO_CREATE "errors.deadletterqueue.auto.create.topics.enable"

struct image_dead_letters {		/* views into the image */
	struct str topic;
	struct str prefix;		/* that the topic's name must have; may be empty */
	struct bytes topic_author, copy_author;	/* null: none */
	bool copies;			/* letters have the record's key, value and headers */
	bool topic_enabled;		/* the topic exists, and accepts dead letters */
	bool auto_create;
};

/* Groups may name only topics that begin with this. It may be empty. */
struct str image_dead_letters_prefix(const struct image *im);
/* False: the group names no dead-letter topic. */
bool image_dead_letters(const struct image *im, struct str group, struct image_dead_letters *ret);
/* Whether any group names this topic of the image. It takes constant time. */
bool image_is_dead_letter_topic(const struct image *im, const struct image_topic *topic);
/* The id of the next group that names one, in `room`. *cursor starts at 0. Null: there are no more. */
struct str image_next_dead_letter_group(const struct image *im, uint32_t *cursor, char room[GROUP_CONFIG_KEY_MAX]);

#endif
