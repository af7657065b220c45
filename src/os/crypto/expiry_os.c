/* expiry_os.c - see expiry_os.h. */
#include "os/crypto/expiry_os.h"

#include <openssl/ssl.h>
#include <stdio.h>
#include <time.h>

#include "base/minmax.h"
#include "os/log_os.h"

#define DAY_S INT64_C(86400)
#define WARNING_S (30 * DAY_S)

static int64_t to_seconds(const ASN1_TIME *at)
{
	struct tm utc = { 0 };

	return at && ASN1_TIME_to_tm(at, &utc) == 1 ? (int64_t)timegm(&utc) : 0;
}

static int64_t end_of(const X509 *certificate)
{
	return to_seconds(X509_get0_notAfter(certificate));
}

static bool is_due(const X509 *certificate, int64_t now_s)
{
	int64_t quarter_s = (end_of(certificate) - to_seconds(X509_get0_notBefore(certificate))) / 4;

	return end_of(certificate) - now_s < min(quarter_s, WARNING_S);
}

static const X509 *choose_first_due(const X509 *so_far, const X509 *other, int64_t now_s)
{
	return other && is_due(other, now_s) && (!so_far || end_of(other) < end_of(so_far)) ? other : so_far;
}

/* The one that lasts longest: of those with this subject, or of all if it is NULL. */
static const X509 *find_authority(SSL_CTX *ctx, const X509_NAME *subject)
{
	STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(SSL_CTX_get_cert_store(ctx));
	const X509 *best = NULL;

	for (int i = 0; i < sk_X509_OBJECT_num(objects); i++) {
		const X509 *authority = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(objects, i));

		if (authority && (!subject || X509_NAME_cmp(X509_get_subject_name(authority), subject) == 0) &&
		    (!best || end_of(authority) > end_of(best)))
			best = authority;
	}
	return best;
}

/* For those who watch only the log. */
static void log_daily(bool has_expired, const char *detail, int64_t now_s)
{
	static int64_t due_s[2];

	if (now_s < due_s[has_expired])
		return;
	due_s[has_expired] = now_s + DAY_S;
	log_os("tls", has_expired ? LOG_OS_ERROR : LOG_OS_WARN,
	       has_expired ? "a certificate has expired" : "a certificate expires soon", detail,
	       "`moldau health` lists all of them, and says what to do.");
}

bool expiry_os_find(const struct tls_os *tls, const char *what, int64_t now_ms, struct problem *ret,
		    char detail[PROBLEM_DETAIL_BYTES])
{
	SSL_CTX *ctx = tls_os_context(tls);
	const X509 *own = SSL_CTX_get0_certificate(ctx), *top = own;
	int64_t now_s = now_ms / 1000;
	const X509 *due = choose_first_due(NULL, own, now_s);
	STACK_OF(X509) *chain = NULL;
	char subject[PROBLEM_DETAIL_BYTES / 2], date[32];
	struct tm utc;

	SSL_CTX_get0_chain_certs(ctx, &chain);
	for (int i = 0; i < sk_X509_num(chain); i++) {
		top = sk_X509_value(chain, i);
		due = choose_first_due(due, top, now_s);
	}
	if (top)
		due = choose_first_due(due, find_authority(ctx, X509_get_issuer_name(top)), now_s);
	due = choose_first_due(due, find_authority(ctx, NULL), now_s);
	if (!due)
		return false;
	time_t end_s = (time_t)end_of(due);

	X509_NAME_oneline(X509_get_subject_name(due), subject, sizeof subject);
	strftime(date, sizeof date, "%Y-%m-%d %H:%M UTC", gmtime_r(&end_s, &utc));
	snprintf(detail, PROBLEM_DETAIL_BYTES, "%s%s, on %s", due == own ? "" : "the CA ", subject, date);
	*ret = (struct problem){ end_s <= now_s ? PROBLEM_CERTIFICATE_EXPIRED : PROBLEM_CERTIFICATE_EXPIRING,
				 str_of(what), -1, detail, 0 };
	return true;
}

bool expiry_os_check(const struct tls_os *tls, const char *what, int64_t now_ms, struct problem *ret,
		     char detail[PROBLEM_DETAIL_BYTES])
{
	if (!expiry_os_find(tls, what, now_ms, ret, detail))
		return false;
	log_daily(ret->code == PROBLEM_CERTIFICATE_EXPIRED, detail, now_ms / 1000);
	return true;
}
