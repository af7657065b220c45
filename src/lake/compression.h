/* compression.h - the codecs of Parquet's pages and of Avro's blocks. */
#ifndef LAKE_COMPRESSION_H
#define LAKE_COMPRESSION_H

#include "lake/parquet.h"

struct compressor {			/* starts zeroed, except for the codec */
	enum parquet_codec codec;
	struct ZSTD_CCtx_s *zstd;
};

/* These append to `out`, whose limit must allow for data that does not shrink. */
void compressor_run(struct compressor *compressor, struct bytes plain, struct buf *out);
void compression_deflate(struct bytes plain, struct buf *out);
void compressor_release(struct compressor *compressor);

/* Appends a block of Avro's codec of this name. False: it is unknown, the block is damaged, or `out` is full. */
bool compression_expand_avro(struct str codec, struct bytes block, struct buf *out);
bool compression_expand_gzip(struct bytes block, struct buf *out);
bool compression_expand_zstd(struct bytes block, struct buf *out);

#endif
