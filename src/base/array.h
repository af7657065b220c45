/* array.h - the end of an array that may be empty. */
#ifndef BASE_ARRAY_H
#define BASE_ARRAY_H

/*
 * v + n. An empty array is often NULL, to which C allows nothing to be added, not even 0, and a null array on the wire
 * has the count -1. Both arguments are evaluated twice.
 */
#define array_end(v, n) ((n) > 0 ? (v) + (n) : (v))

#endif
