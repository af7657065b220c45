/* compression.c - see compression.h. */
#include "lake/compression.h"

#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>

#include "base/assert.h"
#include "base/be.h"
#include "base/minmax.h"

#define ZSTD_LEVEL 3			/* as in Parquet's and Iceberg's Java libraries */
#define ZLIB_MEMORY_LEVEL 8
#define WINDOW_RAW (-MAX_WBITS)		/* zlib chooses the framing by the window's number */
#define WINDOW_GZIP (MAX_WBITS + 16)
#define PIECE_BYTES 65536u
#define SNAPPY_CRC_BYTES 4

/* ---- compressing ---- */

static uint8_t *reserve(struct buf *out, size_t n)
{
	uint8_t *room = buf_room(out, n);

	must(room != NULL);
	return room;
}

static void run_zlib(int window, struct bytes plain, struct buf *out)
{
	z_stream z = { .next_in = (Bytef *)plain.p, .avail_in = (uInt)plain.len };
	int result = deflateInit2(&z, Z_DEFAULT_COMPRESSION, Z_DEFLATED, window, ZLIB_MEMORY_LEVEL, Z_DEFAULT_STRATEGY);

	must(result == Z_OK);
	z.avail_out = (uInt)deflateBound(&z, z.avail_in);
	z.next_out = reserve(out, z.avail_out);
	result = deflate(&z, Z_FINISH);
	must(result == Z_STREAM_END);
	out->len -= z.avail_out;
	deflateEnd(&z);
}

static void run_snappy(struct bytes plain, struct buf *out)
{
	size_t cap = snappy_max_compressed_length((size_t)plain.len), len = cap;
	char *room = (char *)reserve(out, cap);
	snappy_status status = snappy_compress((const char *)plain.p, (size_t)plain.len, room, &len);

	must(status == SNAPPY_OK);
	out->len -= cap - len;
}

static void run_zstd(struct compressor *compressor, struct bytes plain, struct buf *out)
{
	size_t cap = ZSTD_compressBound((size_t)plain.len);

	if (!compressor->zstd)
		compressor->zstd = ZSTD_createCCtx();
	must(compressor->zstd != NULL);
	uint8_t *room = reserve(out, cap);
	size_t len = ZSTD_compressCCtx(compressor->zstd, room, cap, plain.p, (size_t)plain.len, ZSTD_LEVEL);

	must(!ZSTD_isError(len));
	out->len -= cap - len;
}

void compressor_run(struct compressor *compressor, struct bytes plain, struct buf *out)
{
	switch (compressor->codec) {
	case PARQUET_UNCOMPRESSED:
		buf_put(out, plain.p, (size_t)plain.len);
		break;
	case PARQUET_SNAPPY:
		run_snappy(plain, out);
		break;
	case PARQUET_GZIP:
		run_zlib(WINDOW_GZIP, plain, out);
		break;
	case PARQUET_ZSTD:
		run_zstd(compressor, plain, out);
		break;
	}
}

void compression_deflate(struct bytes plain, struct buf *out)
{
	run_zlib(WINDOW_RAW, plain, out);
}

void compressor_release(struct compressor *compressor)
{
	ZSTD_freeCCtx(compressor->zstd);
	compressor->zstd = NULL;
}

/* ---- decompressing ---- */

static size_t next_piece_bytes(const struct buf *out)
{
	return min(out->max - out->len, (size_t)PIECE_BYTES);
}

/* Bytes after the stream are accepted: some writers leave a part of zlib's checksum there. */
static bool expand_deflate(int window, struct bytes block, struct buf *out)
{
	z_stream z = { .next_in = (Bytef *)block.p, .avail_in = (uInt)block.len };
	int result = inflateInit2(&z, window);

	while (result == Z_OK && next_piece_bytes(out) > 0) {
		z.avail_out = (uInt)next_piece_bytes(out);
		z.next_out = reserve(out, z.avail_out);
		result = inflate(&z, Z_NO_FLUSH);
		out->len -= z.avail_out;
	}
	inflateEnd(&z);
	return result == Z_STREAM_END;
}

bool compression_expand_gzip(struct bytes block, struct buf *out)
{
	return expand_deflate(WINDOW_GZIP, block, out);
}

bool compression_expand_zstd(struct bytes block, struct buf *out)
{
	ZSTD_DCtx *context = ZSTD_createDCtx();
	ZSTD_inBuffer in = { block.p, (size_t)block.len, 0 };
	bool is_complete = false;

	must(context != NULL);
	while (!is_complete && next_piece_bytes(out) > 0) {
		ZSTD_outBuffer piece = { .size = next_piece_bytes(out) };

		piece.dst = reserve(out, piece.size);
		size_t missing = ZSTD_decompressStream(context, &piece, &in);

		out->len -= piece.size - piece.pos;
		is_complete = missing == 0 && in.pos == in.size;
		if (ZSTD_isError(missing) || (in.pos == in.size && piece.pos < piece.size))
			break;
	}
	ZSTD_freeDCtx(context);
	return is_complete;
}

/* Avro adds the CRC-32 of the plain bytes. */
static bool expand_snappy(struct bytes block, struct buf *out)
{
	const char *p = (const char *)block.p;
	size_t plain_len;

	if (block.len < SNAPPY_CRC_BYTES)
		return false;
	size_t len = (size_t)block.len - SNAPPY_CRC_BYTES;

	if (snappy_validate_compressed_buffer(p, len) != SNAPPY_OK)
		return false;
	if (snappy_uncompressed_length(p, len, &plain_len) != SNAPPY_OK)
		return false;
	uint8_t *plain = buf_room(out, plain_len);

	if (out->bad || snappy_uncompress(p, len, (char *)plain, &plain_len) != SNAPPY_OK)
		return false;
	return crc32(0, plain, (uInt)plain_len) == be32_get(p + len);
}

bool compression_expand_avro(struct str codec, struct bytes block, struct buf *out)
{
	if (str_is(codec, "deflate"))
		return expand_deflate(WINDOW_RAW, block, out);
	if (str_is(codec, "zstandard"))
		return compression_expand_zstd(block, out);
	if (str_is(codec, "snappy"))
		return expand_snappy(block, out);
	if (!str_is(codec, "null"))
		return false;
	buf_put(out, block.p, (size_t)block.len);
	return !out->bad;
}
