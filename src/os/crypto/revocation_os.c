/* revocation_os.c - see revocation_os.h. */
#include "os/crypto/revocation_os.h"

#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/strings.h"

#define NAME_BYTES 256

/* The slot in which a context owns its names: a memory BIO with one name a line. */
static int names_slot;

static void free_names(void *context, void *names, CRYPTO_EX_DATA *data, int slot, long number, void *pointer)
{
	(void)context, (void)data, (void)slot, (void)number, (void)pointer;
	BIO_free(names);
}

static void allocate_slot(void)
{
	names_slot = SSL_CTX_get_ex_new_index(0, NULL, NULL, NULL, free_names);
}

static bool is_revoked(BIO *names, const X509 *certificate)
{
	char common_name[NAME_BYTES], *lines = NULL;
	long len = BIO_get_mem_data(names, &lines);

	if (X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, common_name,
				      sizeof common_name) <= 0)
		return false;
	for (struct str rest = { lines, (int32_t)len }; rest.len > 0;)
		if (str_is(str_next_field(&rest, '\n'), common_name))
			return true;
	return false;
}

static int verify_peer(X509_STORE_CTX *check, void *names)
{
	if (X509_verify_cert(check) != 1)
		return 0;
	if (!is_revoked(names, X509_STORE_CTX_get0_cert(check)))
		return 1;
	X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REVOKED);
	return 0;
}

/* NULL: the file cannot be read to its end. A part of the names would let the other holders in. */
static BIO *read_names(const char *path)
{
	FILE *file = fopen(path, "re");
	char *line = NULL;
	size_t capacity = 0;

	if (!file)
		return NULL;
	BIO *names = BIO_new(BIO_s_mem());

	must(names != NULL);
	while (getline(&line, &capacity, file) >= 0) {
		if (strncmp(line, REVOCATION_PREFIX, strlen(REVOCATION_PREFIX)) != 0)
			continue;
		line[strcspn(line, "\r\n")] = 0;
		BIO_printf(names, "%s\n", line + strlen(REVOCATION_PREFIX));
	}
	bool is_whole = feof(file) && !ferror(file);

	free(line);
	(void)fclose(file);
	if (is_whole)
		return names;
	BIO_free(names);
	return NULL;
}

int revocation_os_load(SSL_CTX *context, const char *path)
{
	static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;
	BIO *names = read_names(path);

	if (!names)
		return E_IO;
	bool is_kept = CRYPTO_THREAD_run_once(&once, allocate_slot) && SSL_CTX_set_ex_data(context, names_slot, names);

	must(is_kept);
	SSL_CTX_set_cert_verify_callback(context, verify_peer, names);
	return OK;
}
