/*
 * main_restore.c - see main_restore.h.
 *
 * The tree is imported, and then the node is forced to be alone. That gives it a new Raft generation and later zxids,
 * by which the controller, brokers and clients notice the restore.
 */
#include "quorum/main_restore.h"

#include <stdio.h>
#include <string.h>

#include "base/be.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "base/strings.h"
#include "os/clock_os.h"
#include "quorum/log/rlog.h"
#include "quorum/main_alone.h"
#include "quorum/main_import.h"
#include "wire/mp.h"
#include "wire/quorum_copy.h"

static const char *find_problem(const uint8_t *p, uint64_t len)
{
	const uint64_t frame = QUORUM_COPY_HEAD_BYTES + QUORUM_COPY_CRC_BYTES;
	struct uuid id;

	if (len < frame || memcmp(p, QUORUM_COPY_MAGIC, QUORUM_COPY_AT_FORMAT) != 0)
		return "it is not a file from `moldau backup metadata`";
	if (be16_get(p + QUORUM_COPY_AT_FORMAT) > QUORUM_COPY_FORMAT)
		return "a newer release wrote it";
	if (be64_get(p + QUORUM_COPY_AT_BYTES) > len - frame)
		return "it is truncated";
	if (be64_get(p + QUORUM_COPY_AT_BYTES) != len - frame ||
	    be32_get(p + len - QUORUM_COPY_CRC_BYTES) != crc32c(0, p, len - QUORUM_COPY_CRC_BYTES) ||
	    !uuid_parse((struct str){ (const char *)p + QUORUM_COPY_AT_CLUSTER, UUID_TEXT }, &id))
		return "it is damaged";
	return NULL;
}

/* Sets conf->cluster_id. NULL, or why the file cannot be used. */
static const char *load_tree(const uint8_t *p, uint64_t len, const struct node_config *conf, struct coord *tree)
{
	const char *problem = find_problem(p, len);

	if (problem)
		return problem;
	if (conf->cluster_given && memcmp(conf->cluster_id, p + QUORUM_COPY_AT_CLUSTER, UUID_TEXT) != 0)
		return "it belongs to a different cluster than cluster-id";
	int err = coord_load(tree, p + QUORUM_COPY_HEAD_BYTES, be64_get(p + QUORUM_COPY_AT_BYTES));

	if (err != OK)
		return err == E_VERSION ? "a newer release wrote it" : "it is damaged";
	memcpy(conf->cluster_id, p + QUORUM_COPY_AT_CLUSTER, UUID_TEXT);
	return NULL;
}

/* The records of auth/records.h begin with their format and their name. Returns how many it has printed. */
static uint32_t print_names(const struct coord *tree, const char *directory, const char *prefix, const char *kind)
{
	const struct znode *parent = coord_find(tree, str_of(directory));
	uint32_t printed = 0;

	for (const struct znode *n = parent ? parent->first : NULL; n; n = n->next) {
		if (n->value_len <= 0 || !str_has_prefix((struct str){ n->name, n->name_len }, str_of(prefix)))
			continue;
		struct mp_reader r = mp_open((struct bytes){ n->value, n->value_len });

		mp_array(&r);
		mp_int(&r);
		struct str name = mp_str(&r);

		printf("  %s ", kind);
		for (int32_t i = 0; i < name.len; i++) {
			uint8_t byte = (uint8_t)name.p[i];

			printf(byte >= ' ' && byte <= '~' ? "%c" : "\\x%02x", byte);
		}
		putchar('\n');
		printed++;
	}
	return printed;
}

/* Only the lost metadata knew which of them were removed since, so all are listed. */
static void print_logins(const struct coord *tree)
{
	uint32_t printed = print_names(tree, "/users", "", "user");

	printed += print_names(tree, "/tokens", "key-", "access key");
	printed += print_names(tree, "/tokens", "signer-", "access key or role");
	if (printed > 0)
		puts("These can log in after the restore, with the secrets that they had when the copy was made. "
		     "If you have removed or changed any of them since, do that again.");
	puts("The ACLs are those of the copy. If you have taken a permission away since, do that again.");
}

int main_restore(struct loop_os *loop, struct disk *d, const struct node_config *conf, const char *path,
		 bool only_check, char *why, size_t cap)
{
	struct coord *tree = coord_new(conf->hash_key);
	struct node_config one = *conf;
	uint8_t *file = NULL;
	uint64_t len = 0;
	int err = rlog_read_all(d, path, &file, &len);
	const char *problem = err != OK ? err_text(err) : load_tree(file, len, conf, tree);

	if (problem)
		snprintf(why, cap, "%.300s: %s", path, problem);
	else
		printf("%s contains %llu znodes of cluster %s, and is %lld s old\n", path,
		       (unsigned long long)coord_nodes(tree), conf->cluster_id,
		       (long long)(clock_os()->wall_ms(clock_os()) / 1000) -
			       (long long)(be64_get(file + QUORUM_COPY_AT_TIME) / 1000));
	if (!problem)
		print_logins(tree);
	mem_free(file);
	if (problem || only_check) {
		coord_free(tree);
		return problem ? E_BAD : OK;
	}
	one.nvoters = one.njoin = 0;		/* the others join it */
	err = main_write_tree(loop, d, &one, tree, why, cap);
	if (err == OK)
		err = main_alone(loop, d, &one, false, why, cap);
	if (err == OK)
		puts("Start the other nodes with empty directories; they then join this node.");
	return err;
}
