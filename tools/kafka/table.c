/* table.c - see table.h. */
#include "table.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/minmax.h"
#include "base/vector.h"
#include "tools/printable.h"

void table_add_text(struct table *table, struct str text)
{
	char *raw = text.len > 0 ? mem_strdup(text.p, (size_t)text.len) : NULL;

	vector_push(table->cells, table->cells_n, table->capacity, printable_copy(raw ? raw : ""));
	mem_free(raw);
}

void table_add(struct table *table, const char *format, ...)
{
	char text[512];
	va_list args;

	va_start(args, format);
	(void)vsnprintf(text, sizeof text, format, args);
	va_end(args);
	table_add_text(table, str_of(text));
}

void table_add_number(struct table *table, int64_t number)
{
	if (number < 0)
		table_add(table, "-");
	else
		table_add(table, "%" PRId64, number);
}

static int measure_column(const struct table *table, size_t column)
{
	int width = table->columns[column].width;

	if (width >= 0)
		return width;
	width = -width;
	for (size_t i = column; i < table->cells_n; i += table->columns_n)
		width = max(width, (int)strlen(table->cells[i]));
	return width;
}

/* A row that is NULL is that of the titles. */
static void print_row(const struct table *table, const int *widths, char *const *row)
{
	for (size_t i = 0; i < table->columns_n; i++)
		if (table->columns[i].is_shown)
			printf("%s%-*s", i > 0 ? " " : "", widths[i], row ? row[i] : table->columns[i].title);
	putchar('\n');
}

void table_print(const struct table *table)
{
	int *widths = mem_alloc(table->columns_n * sizeof *widths);

	for (size_t i = 0; i < table->columns_n; i++)
		widths[i] = measure_column(table, i);
	putchar('\n');
	print_row(table, widths, NULL);
	for (size_t i = 0; i < table->cells_n; i += table->columns_n)
		print_row(table, widths, table->cells + i);
	mem_free(widths);
}

void table_release(struct table *table)
{
	for (size_t i = 0; i < table->cells_n; i++)
		mem_free(table->cells[i]);
	mem_free(table->cells);
}
