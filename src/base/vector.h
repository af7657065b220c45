/*
 * vector.h - arrays that grow.
 *
 * A vector is a pointer `v` and a count `n` of any integer type, and for many elements also a `capacity`. They are
 * plain variables or members, so a generated message's array is a vector too. All zero is the empty vector, and
 * mem_free(v) releases one. Growing may move the elements. The caller limits the count.
 *
 * v, n and capacity are evaluated several times. The other arguments are evaluated once and before anything changes, so
 * a new element may be a copy of an old one. The element comes last, since a compound literal has commas.
 */
#ifndef BASE_VECTOR_H
#define BASE_VECTOR_H

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

#define VECTOR_FIRST_CAPACITY 8

static inline void *vector_reallocate(void *v, size_t n, size_t size)
{
	size_t bytes;

	must(!__builtin_mul_overflow(n, size, &bytes));
	return mem_resize(v, bytes);
}

/* Makes room for exactly `count` elements. New ones are not initialized. */
#define vector_resize(v, count) ((v) = (__typeof__(v))vector_reallocate((void *)(v), (size_t)(count), sizeof *(v)))

/* Makes room for one more element. The capacity doubles, so that adding n elements copies O(n). */
#define vector_make_room(v, n, capacity) \
	do { \
		if ((n) == (capacity)) { \
			(capacity) = (capacity) > 0 ? 2 * (capacity) : VECTOR_FIRST_CAPACITY; \
			vector_resize(v, capacity); \
		} \
	} while (0)

/* Adds an element at the end of a vector that has a capacity. */
#define vector_push(v, n, capacity, ...) \
	do { \
		__typeof__(*(v)) element_ = __VA_ARGS__; \
\
		vector_make_room(v, n, capacity); \
		(v)[(n)++] = element_; \
	} while (0)

/* Adds an element before index `at`, which may be n. Each call reallocates: this is for few elements, or rare calls. */
#define vector_insert(v, n, at, ...) \
	do { \
		__typeof__(*(v)) element_ = __VA_ARGS__; \
		size_t at_ = (size_t)(at); \
\
		must(at_ <= (size_t)(n)); \
		vector_resize(v, (size_t)(n) + 1); \
		memmove((void *)((v) + at_ + 1), (void *)((v) + at_), ((size_t)(n)-at_) * sizeof *(v)); \
		(v)[at_] = element_; \
		(n)++; \
	} while (0)

/* The same at the end. */
#define vector_append(v, n, ...) vector_insert(v, n, n, __VA_ARGS__)

/* Adds zeroed elements until there are `count`, which is at least n. */
#define vector_extend(v, n, count) \
	do { \
		__typeof__(n) count_ = (count); \
\
		must(count_ >= (n)); \
		vector_resize(v, count_); \
		memset((void *)((v) + (n)), 0, (size_t)(count_ - (n)) * sizeof *(v)); \
		(n) = count_; \
	} while (0)

#endif
