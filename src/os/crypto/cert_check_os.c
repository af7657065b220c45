/* cert_check_os.c - see cert_check_os.h. */
#include "os/crypto/cert_check_os.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "os/clock_os.h"
#include "os/crypto/expiry_os.h"

#define WARNING_BYTES 800

__attribute__((format(printf, 2, 3))) static void warn(const struct cert_check *c, const char *format, ...)
{
	char text[WARNING_BYTES];
	int len = snprintf(text, sizeof text, "%.100s: ", c->owner);
	va_list args;

	va_start(args, format);
	vsnprintf(text + len, sizeof text - (size_t)len, format, args);
	va_end(args);
	c->on_warning(NULL, text);
}

static X509 *own_certificate(const struct cert_check *c)
{
	return SSL_CTX_get0_certificate(tls_os_context(c->tls));
}

void cert_check_dates(const struct cert_check *c)
{
	char detail[PROBLEM_DETAIL_BYTES];
	struct problem problem;

	if (X509_cmp_current_time(X509_get0_notBefore(own_certificate(c))) > 0)
		warn(c, "its certificate is not valid yet; check the clocks of this machine and of its CA");
	if (!expiry_os_find(c->tls, c->owner, clock_os()->wall_ms(clock_os()), &problem, detail))
		return;
	warn(c, "a certificate %s: %s; replace its file",
	     problem.code == PROBLEM_CERTIFICATE_EXPIRED ? "has expired" : "expires soon", detail);
}

static void add_alt_name(struct text *t, const GENERAL_NAME *name)
{
	char address[INET6_ADDRSTRLEN];

	if (name->type != GEN_DNS && name->type != GEN_IPADD)
		return;
	const ASN1_STRING *value = name->type == GEN_DNS ? name->d.dNSName : name->d.iPAddress;
	const unsigned char *p = ASN1_STRING_get0_data(value);
	int len = ASN1_STRING_length(value);

	text_add(t, t->len > 0 ? ", " : "");
	if (name->type == GEN_DNS)
		for (int i = 0; i < len; i++)
			text_str(t, p[i] > ' ' && p[i] <= '~' ? (struct str){ (const char *)p + i, 1 } : STR("?"));
	else if ((len == 4 || len == 16) && inet_ntop(len == 4 ? AF_INET : AF_INET6, p, address, sizeof address))
		text_add(t, address);
}

/* As tls_connect() judges it. */
static bool is_for_host(X509 *certificate, const char *host)
{
	int is_for_address = X509_check_ip_asc(certificate, host, 0);

	if (is_for_address != -2)	/* which says that the host is a name */
		return is_for_address == 1;
	return X509_check_host(certificate, host, 0, 0, NULL) == 1;
}

void cert_check_name(const struct cert_check *c, struct str host, const char *setting)
{
	char name[256], listed[200];
	struct text t = text_open(listed, sizeof listed);

	if (host.len > 2 && host.p[0] == '[')
		host = (struct str){ host.p + 1, host.len - 2 };
	snprintf(name, sizeof name, "%.*s", (int)host.len, host.p);
	bool matches = is_for_host(own_certificate(c), name);

	ERR_clear_error();
	if (matches)
		return;
	GENERAL_NAMES *names = X509_get_ext_d2i(own_certificate(c), NID_subject_alt_name, NULL, NULL);

	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
		add_alt_name(&t, sk_GENERAL_NAME_value(names, i));
	GENERAL_NAMES_free(names);
	warn(c, "its certificate is not for %s, so clients of that address will refuse it. It names %s. Make a "
		"certificate with that subjectAltName, or change %s",
	     name, t.len > 0 ? listed : "no host", setting);
}

/* X509_V_OK, or why it is refused. Dates are left to cert_check_dates(). */
static int verify_own_certificate(const struct cert_check *c, int purpose)
{
	SSL_CTX *ctx = tls_os_context(c->tls);
	X509_STORE_CTX *verification = X509_STORE_CTX_new();
	STACK_OF(X509) *chain = NULL;

	SSL_CTX_get0_chain_certs(ctx, &chain);
	must(verification && X509_STORE_CTX_init(verification, SSL_CTX_get_cert_store(ctx), own_certificate(c), chain));
	X509_STORE_CTX_set_flags(verification, X509_V_FLAG_NO_CHECK_TIME |
						       X509_VERIFY_PARAM_get_flags(SSL_CTX_get0_param(ctx)));
	X509_STORE_CTX_set_purpose(verification, purpose);
	int result = X509_verify_cert(verification) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(verification);

	X509_STORE_CTX_free(verification);
	ERR_clear_error();
	return result;
}

void cert_check_trust(const struct cert_check *c, bool also_as_client, const char *setting)
{
	int result = verify_own_certificate(c, X509_PURPOSE_SSL_SERVER);

	if (result == X509_V_OK && also_as_client)
		result = verify_own_certificate(c, X509_PURPOSE_SSL_CLIENT);
	if (result == X509_V_ERR_INVALID_PURPOSE)
		warn(c, "other nodes will refuse its certificate, whose extendedKeyUsage must allow serverAuth%s",
		     also_as_client ? " and clientAuth" : "");
	else if (result != X509_V_OK)
		warn(c, "other nodes with the same %s will refuse its certificate (%s). Add its CA there, "
			"and put intermediate certificates after the node's own",
		     setting, X509_verify_cert_error_string(result));
}
