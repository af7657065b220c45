/* splitter.c - see splitter.h. */
#include "tier/splitter.h"

#include "base/crc32c.h"
#include "base/minmax.h"
#include "wire/batch.h"

/* Takes bytes until the batch has `until`. Those of its body continue the batch's CRC. */
static void take(struct tier_splitter *s, const uint8_t **p, size_t *n, uint32_t until)
{
	uint32_t bytes = (uint32_t)min(until - s->seen, *n);
	uint32_t room = s->seen < sizeof s->first ? (uint32_t)sizeof s->first - s->seen : 0;

	if (room > 0 && bytes > 0)
		memcpy(s->first + s->seen, *p, min(bytes, room));
	if (s->seen >= LOG_HEAD_BYTES && !s->skips_crc)
		s->crc = crc32c(s->crc, *p, bytes);
	s->seen += bytes;
	*p += bytes;
	*n -= bytes;
}

int tier_splitter_next(struct tier_splitter *s, const uint8_t **p, size_t *n)
{
	if (s->seen < LOG_HEAD_BYTES) {
		take(s, p, n, LOG_HEAD_BYTES);
		if (s->seen < LOG_HEAD_BYTES)
			return E_SHORT;
		if (log_head_parse(s->first, &s->head) != OK)
			return E_BAD;
		s->crc = crc32c(0, s->first + BATCH_CRC_FROM, LOG_HEAD_BYTES - BATCH_CRC_FROM);
	}
	take(s, p, n, s->head.bytes);
	if (s->seen < s->head.bytes)
		return E_SHORT;
	s->seen = 0;
	return s->skips_crc || s->crc == s->head.crc ? OK : E_CRC;
}
