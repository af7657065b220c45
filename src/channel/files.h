/* files.h - the open files of a delivery, within the channel's memory. Results are those of channel_in.h. */
#ifndef CHANNEL_FILES_H
#define CHANNEL_FILES_H

#include "lake/parquet.h"
#include "channel/ports.h"

#define FILE_NO_PERIOD INT64_MIN	/* the table has no partitions, or the row's time is null */

struct channel;

struct file_key {			/* rows with the same one share a file */
	int32_t partition;		/* of the topic; -1: any */
	int64_t period;			/* in Iceberg, the value of the table's partition */
};

struct record_place {
	int32_t partition;
	int64_t offset, time_ms;
};

struct finished_file {
	struct file_key key;
	struct record_place first;
	struct bytes content;
	struct file_statistics statistics;	/* zeroed unless it is Parquet */
};

struct files {
	struct open_file *open;		/* sorted by key */
	size_t open_n, open_capacity;
	size_t last_used;		/* an index that may be out of date */
	size_t memory;			/* of the open ones */
	size_t finished_n;
	struct buf letters;
	struct codec *codec;
	int64_t data_bytes, letter_objects;	/* of the finished ones */
};

void files_init(struct files *files);
void files_release(struct files *files);
void files_drop(struct files *files);

/* `content` is a checked row for Parquet, and otherwise the record as it stands in the object. */
int files_add(struct channel *ch, struct file_key key, const struct record_place *place, struct bytes content);
/* Takes a line of JSON, without its end. */
int files_add_letter(struct channel *ch, struct bytes line);
/* Uploads all that are open. */
int files_finish(struct channel *ch);
/* Whether the delivery is to be committed before it takes more records. */
bool files_are_too_many(const struct channel *ch);
/* Where dead letters go, without a final slash. */
void files_locate_letters(const struct channel *ch, char ret[OBJECT_URL_BYTES]);
/* With its dot. */
const char *files_get_letter_extension(const struct channel *ch);

#endif
