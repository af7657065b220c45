/* decoder_bed.h - a channel's decoder with a registry of its own, and rows as JSON. In all texts, ' stands for ". */
#ifndef TESTS_DECODER_BED_H
#define TESTS_DECODER_BED_H

#include <criterion/criterion.h>
#include <pthread.h>

#include "base/strings.h"
#include "channel/decoder/decoder.h"

#define BED_SCHEMAS 1024
#define DATA(literal) ((struct bytes){ (const uint8_t *)(literal), sizeof(literal) - 1 })

struct bed {
	int listener;
	pthread_t thread;
	char *_Atomic schemas[BED_SCHEMAS];	/* responses, by id */
	_Atomic int latest;			/* of the subject; 0: it does not exist */
	_Atomic int status;			/* not 0: every response has it, and this body */
	const char *_Atomic body;
	_Atomic int requests;

	struct decoder *decoder;
	struct table_columns table;
	bool may_evolve;
	int evolutions;
	char why[CHANNEL_WHY_BYTES];
	struct buf text, record;
};

extern struct bed bed;

void bed_start(void);
void bed_stop(void);
/* A new decoder, with the registry and these lines of settings, and a table without columns. */
void bed_open(const char *settings);
void bed_set_table(const char *columns, bool may_evolve);
/* Returns its id. */
int bed_register(const char *type, const char *schema);
/* With Confluent's frame; valid until the next call. */
struct bytes bed_frame(int id, struct bytes data);
/* The same, of a text. */
struct bytes bed_frame_text(int id, const char *text);

/* One call, repeated after the table has evolved. */
int bed_decode_some(struct decoding *values, size_t n, size_t *ret_n);
/* A new object, without the fields that are null. */
json_t *bed_parse_row(struct bytes row);
/* The row, "! REASON" or "? WHY". These results are valid until the next call. */
const char *bed_print(const struct decoding *value);
const char *bed_decode(struct bytes value);
/* "id:long tags:[string] place:{x:double} counts:<string,int>" */
const char *bed_print_columns(void);

void bed_put_long(struct buf *out, int64_t number);

#define expect_text(actual, expected) \
	do { \
		const char *text_ = (actual); \
\
		cr_expect(strcmp(text_, expected) == 0, "\n got: %s\nwant: %s", text_, expected); \
	} while (0)

#endif
