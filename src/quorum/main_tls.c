/* main_tls.c - see main_tls.h. */
#include "quorum/main_tls.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "os/clock_os.h"
#include "os/crypto/cert_check_os.h"
#include "os/crypto/expiry_os.h"
#include "os/log_os.h"
#include "os/net/listen_os.h"
#include "os/net/net_os.h"
#include "os/net/peer_user_os.h"
#include "os/crypto/tls_os.h"
#include "os/preflight_os.h"
#include "quorum/node/problems.h"

#define CHECK_US 2000000
#define REFUSAL_LOG_INTERVAL_US 10000000

int main_tls_open(struct main_tls *t, char *why, size_t cap)
{
	bool any = t->certificate[0] || t->key[0] || t->ca[0], all = t->certificate[0] && t->key[0] && t->ca[0];

	if (strcasecmp(t->allow_plaintext, "true") != 0 && strcasecmp(t->allow_plaintext, "false") != 0) {
		snprintf(why, cap, "allow-plaintext must be true or false, not \"%s\"", t->allow_plaintext);
		return E_BAD;
	}
	if (any && !all) {
		snprintf(why, cap, "tls-certificate, tls-key and tls-ca must be set together");
		return E_BAD;
	}
	if (!any)
		return OK;
	return tls_os_new_encrypted(t->certificate, t->key, t->key_password, t->ca, TLS_CLIENT_NEED, &t->tls, why, cap);
}

int main_tls_covers(const struct main_tls *t, const char *name, const char *address, char *why, size_t cap)
{
	if (t->tls || !address || address[0] == 0 || strcasecmp(t->allow_plaintext, "true") == 0 ||
	    net_os_is_loopback(address))
		return OK;
	snprintf(why, cap, "%s %.120s is not on the loopback, and without TLS whoever reaches it could change the "
		 "cluster: set tls-certificate, tls-key and tls-ca (\"moldau quorum certs\" makes them), or "
		 "allow-plaintext=true in a network that nobody else can reach", name, address);
	return E_PERM;
}

void main_tls_warn(const struct main_tls *t, const char *peer_address, void (*on_warning)(void *ctx, const char *msg))
{
	const struct cert_check check = { t->tls, "tls-certificate", on_warning };
	const char *port = peer_address ? strrchr(peer_address, ':') : NULL;

	preflight_secret(on_warning, t->password_file, "a password");
	preflight_secret(on_warning, t->key, "this node's private key");
	if (!t->tls)
		return;
	cert_check_dates(&check);
	if (!port)
		return;
	cert_check_name(&check, (struct str){ peer_address, (int32_t)(port - peer_address) }, "voters or peer-address");
	cert_check_trust(&check, true, "tls-ca");
}

void main_tls_use(const struct main_tls *t, struct net *net)
{
	if (t->tls)
		net_os_tls(net, t->tls, "quorum");
}

int main_tls_check_users(struct main_tls *t, const char *address, char *why, size_t cap)
{
	if (t->checks_users || t->tls || strcasecmp(t->allow_plaintext, "true") == 0)
		return OK;
	if (address[0] == 0 || strncmp(address, "unix:", 5) == 0)
		return OK;
	t->checks_users = true;
	if (peer_user_open(&t->user_lookup_fd) == OK)
		return OK;
	snprintf(why, cap,
		 "every account on this machine could change the cluster through %.120s, because neither sock_diag nor "
		 "/proc/net/tcp says who connects: set tls-certificate, tls-key and tls-ca, or allow-plaintext=true "
		 "if there are no other accounts",
		 address);
	return E_PERM;
}

static void log_refusal(struct main_tls *t, uid_t user)
{
	uint64_t now_us = clock_os()->mono_us(clock_os());
	char detail[32];

	if (t->refusal_logged_us != 0 && now_us - t->refusal_logged_us < REFUSAL_LOG_INTERVAL_US)
		return;
	t->refusal_logged_us = now_us;
	snprintf(detail, sizeof detail, "uid=%u", (unsigned)user);
	log_os("quorum", LOG_OS_WARN, "refused a connection from another account", detail,
	       "Without TLS, only root and this node's user may connect. Use one of them, or set up TLS.");
}

bool main_tls_admits(struct main_tls *t, int fd)
{
	uid_t user;

	if (!t->checks_users)
		return true;
	int err = peer_user_find(t->user_lookup_fd, fd, &user);

	/* A unix socket has the permissions of its file. */
	if (err == E_BAD)
		return true;
	if (err == OK && (user == 0 || user == geteuid()))
		return true;
	if (err == OK)
		log_refusal(t, user);
	close(fd);
	return false;
}

static void check_expiry(struct loop_timer *timer)
{
	struct main_tls *t = timer->user;
	char what[PROBLEM_NAME_BYTES], detail[PROBLEM_DETAIL_BYTES];
	struct problem problem;

	t->loop->calls->timer_set(t->loop, timer, CHECK_US);
	snprintf(what, sizeof what, "quorum node %s", t->node_id);
	if (expiry_os_check(t->tls, what, clock_os()->wall_ms(clock_os()), &problem, detail))
		node_report_problem(t->node, &problem);
}

void main_tls_watch(struct main_tls *t, struct loop *loop, struct node *node, const char *node_id)
{
	t->node = node;
	t->loop = loop;
	t->node_id = node_id;
	t->timer = (struct loop_timer){ .fire = check_expiry, .user = t };
	if (t->tls)
		check_expiry(&t->timer);
}
