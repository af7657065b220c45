/*
 * fuzz_hosts.c - the readers of `moldau hosts`. Each input is tried as all three kinds of file:
 *
 * - an inventory is refused, or keeps its contents and its history when it is written and read again;
 * - the keys of a CSV file are found whatever another column holds;
 * - a revoked name is refused whatever comes before its line, and no other name is.
 */
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <setjmp.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mem.h"
#include "os/crypto/cert_os.h"
#include "os/crypto/revocation_os.h"
#include "tools/hosts/credentials_csv.h"
#include "tools/hosts/inventory.h"
#include "tools/printable.h"

#define NAME "host-3"

typedef int verify_function(X509_STORE_CTX *check, void *argument);

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
void *__real_arena_alloc(struct arena *arena, size_t bytes);
void *__wrap_arena_alloc(struct arena *arena, size_t bytes);
void __wrap_SSL_CTX_set_cert_verify_callback(SSL_CTX *context, verify_function *function, void *argument);

static struct arena *texts;		/* the command never frees them */
static verify_function *verify;
static void *verify_argument;
static jmp_buf refusal;

void *__wrap_arena_alloc(struct arena *arena, size_t bytes)
{
	texts = arena;
	return __real_arena_alloc(arena, bytes);
}

void __wrap_SSL_CTX_set_cert_verify_callback(SSL_CTX *context, verify_function *function, void *argument)
{
	(void)context;
	verify = function;
	verify_argument = argument;
}

/* ---- in place of the command line ---- */

void cli_error(const char *what, const char *detail, const char *hint)
{
	(void)detail, (void)hint;
	must(what[0] != 0);
	longjmp(refusal, 1);
}

void printable_line(FILE *to, const char *format, ...)
{
	(void)to, (void)format;
}

bool cli_json(const struct cli *c)
{
	return c != NULL;
}

int64_t cli_number(const struct cli *c, const char *name, int64_t fallback, int64_t min, int64_t max)
{
	(void)c, (void)name, (void)min, (void)max;
	return fallback;
}

/* ---- the properties ---- */

static struct inventory *parse(const char *text)
{
	if (setjmp(refusal))
		return NULL;
	return inventory_parse(text, "the input", NULL);
}

static void check_inventory(const char *text)
{
	struct inventory *inventory = parse(text);

	if (!inventory)
		return;
	const char *written = inventory_encode(inventory, 0);
	struct inventory *next = parse(written);

	must(next != NULL);
	must(strcmp(inventory_encode(next, 0), written) == 0);
	must(inventory_descends_from(next, inventory));
	must(!inventory_is_newer(next, inventory));
	if (inventory->history.ids.n == 0)
		next->history.origin = inventory->revision;
	history_append(&next->history, "a change");
	must(inventory_descends_from(next, inventory));
	must(!inventory_descends_from(inventory, next) || inventory->history.ids.n == 0);
}

static void check_csv(const char *text)
{
	const char *converted = credentials_csv_convert(text);

	must(converted == text || strstr(converted, "aws_access_key_id=") == converted);
	const char *line = hosts_format("%.*s", (int)strcspn(text, "\r\n"), text);
	const char *file = hosts_format("Password,Access key ID,Secret access key\r\n\"%s\",a,b\r\n",
					hosts_replace_all(line, "\"", "\"\""));

	must(strcmp(credentials_csv_convert(file), "aws_access_key_id=a\naws_secret_access_key=b\n") == 0);
}

static X509 *get_certificate(void)
{
	static X509 *certificate;

	if (certificate)
		return certificate;
	BIO *pem = BIO_new_mem_buf(hosts_adopt(cert_os_create_authority(NAME)), -1);

	certificate = PEM_read_bio_X509(pem, NULL, NULL, NULL);
	must(certificate != NULL);
	BIO_free(pem);
	return certificate;
}

static bool accepts_peer(int file)
{
	SSL_CTX *context = SSL_CTX_new(TLS_method());
	X509_STORE *trusted = SSL_CTX_get_cert_store(context);
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	int err = revocation_os_load(context, hosts_format("/proc/self/fd/%d", file));
	bool is_ready = X509_STORE_add_cert(trusted, get_certificate()) &&
			X509_STORE_CTX_init(check, trusted, get_certificate(), NULL);

	must(err == OK && is_ready);
	bool is_accepted = verify(check, verify_argument) == 1;

	X509_STORE_CTX_free(check);
	SSL_CTX_free(context);
	return is_accepted;
}

static void append(int file, const void *p, size_t n)
{
	ssize_t written = write(file, p, n);

	must(written == (ssize_t)n);
}

static void check_revocations(const uint8_t *p, size_t n)
{
	static const char line[] = "\n" REVOCATION_PREFIX NAME "\n";
	int file = memfd_create("ca.pem", 0);

	append(file, p, n);
	bool is_accepted = accepts_peer(file);

	must(is_accepted || (n > 0 && memmem(p, n, REVOCATION_PREFIX NAME, strlen(REVOCATION_PREFIX NAME))));
	append(file, line, strlen(line));
	is_accepted = accepts_peer(file);
	must(!is_accepted);
	close(file);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	char *text = hosts_alloc(n + 1);

	if (n > 0)
		memcpy(text, p, n);
	check_inventory(text);
	check_csv(text);
	check_revocations(p, n);
	arena_reset(texts);
	return 0;
}
