/* printer.h - decodes, filters and formats the records of `moldau consume`, as its options say. */
#ifndef TOOLS_RECORDS_PRINTER_H
#define TOOLS_RECORDS_PRINTER_H

#include "reader.h"
#include "schemas.h"

/* NULL after an error message about an option. */
struct printer *printer_new(const struct cli *c);
void printer_free(struct printer *printer);
/* Once the cluster's settings are known. Returns the exit status. */
int printer_open_schemas(struct printer *printer, struct kc *k);
/* Returns false if a filter leaves the record out. The text is valid until the next call. */
bool printer_format(struct printer *printer, const struct fetched_record *fetched, struct bytes *ret);
/* Says how many records could not be decoded or searched. Returns the exit status. */
int printer_finish(const struct printer *printer);

#endif
