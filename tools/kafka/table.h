/* table.h - the tables of kafka-consumer-groups: cells are aligned to the left, with one space between them. */
#ifndef TOOLS_KAFKA_TABLE_H
#define TOOLS_KAFKA_TABLE_H

#include <stddef.h>

#include "base/str.h"

struct table_column {
	const char *title;
	int width;			/* negative: at least -width, and as wide as its widest cell */
	bool is_shown;
};

struct table {
	const struct table_column *columns;
	size_t columns_n;
	char **cells;			/* row by row, also those of hidden columns */
	size_t cells_n, capacity;
};

#define TABLE(column_array) \
	{ \
		.columns = (column_array), .columns_n = sizeof(column_array) / sizeof *(column_array) \
	}

void table_add(struct table *table, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Null is an empty cell. */
void table_add_text(struct table *table, struct str text);
/* A negative number is "-". */
void table_add_number(struct table *table, int64_t number);
/* To the standard output, after an empty line. */
void table_print(const struct table *table);
void table_release(struct table *table);

#endif
