/* search.h - binary search. */
#ifndef BASE_SEARCH_H
#define BASE_SEARCH_H

/*
 * The first index below n for which `is_before` is false, or n if there is none. That is where a key is in a sorted
 * array, or where it belongs:
 *
 *	uint32_t at = lower_bound(i, n, v[i].id < id);
 *
 * The macro declares the index `i` for the expression, which must be true for a prefix of the indexes and false for the
 * rest. n is evaluated once, and the result has its type. A negative n, as of a null array on the wire, gives 0.
 */
#define lower_bound(i, n, is_before) \
	({ \
		__typeof__((n) + 0) low_ = 0, high_ = (n); \
\
		while (low_ < high_) { \
			/* NOLINTNEXTLINE(bugprone-macro-parentheses): this declares it */ \
			__typeof__(low_) i = low_ + (high_ - low_) / 2; \
\
			if (is_before) \
				low_ = (i) + 1; \
			else \
				high_ = (i); \
		} \
		low_; \
	})

#endif
