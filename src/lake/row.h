/*
 * row.h - one row of a table as bytes: what the decoders produce, and what the Parquet writer takes.
 *
 * Columns are described as in Iceberg's JSON, everywhere: an array of { id, name, required, type }. A row is the values
 * of those columns, in their order. Every value, also an element of a list and a key of a map, begins with one byte:
 * ROW_NULL, after which nothing follows, or ROW_PRESENT. Numbers are little-endian, as in Parquet.
 *
 *   boolean                                 1 byte, 0 or 1
 *   int, date, float                        4 bytes
 *   long, time, timestamp[tz], double       8 bytes; times are microseconds
 *   decimal(P, S)                           16 bytes: the unscaled value, in two's complement and BIG-endian
 *   uuid, fixed[N]                          16 and N bytes
 *   string, binary                          the length in 4 bytes, then the bytes
 *   struct                                  the values of its fields
 *   list                                    the count in 4 bytes, then the elements
 *   map                                     the count in 4 bytes, then a key and a value for each
 *
 * Rows come from a process that parses hostile input, so their readers check every length.
 */
#ifndef LAKE_ROW_H
#define LAKE_ROW_H

#define ROW_NULL 0
#define ROW_PRESENT 1

#define ROW_DEPTH_MAX 32		/* of nested types */
#define ROW_COLUMNS_MAX 4000		/* primitive ones, at all depths */

/* The years 1 to 9999, in days since 1970. Readers fail on a whole table for one time outside them. */
#define ROW_FIRST_DAY (-719162)
#define ROW_LAST_DAY 2932896

#endif
