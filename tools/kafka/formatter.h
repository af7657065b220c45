/* formatter.h - prints a record as the DefaultMessageFormatter of kafka-console-consumer does. */
#ifndef TOOLS_KAFKA_FORMATTER_H
#define TOOLS_KAFKA_FORMATTER_H

#include "base/properties.h"
#include "tools/records/reader.h"

struct formatter;

/* Borrows the properties. One that is not valid ends the process. */
struct formatter *formatter_new(const struct cli *c, const struct properties *properties);
void formatter_free(struct formatter *formatter);
/* Returns false after an error message if a deserializer refuses the record, of which nothing is printed then. */
bool formatter_print(struct formatter *formatter, const struct fetched_record *fetched);

#endif
