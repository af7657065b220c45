/*
 * sign_in.h - signing in through an identity provider: OpenID Connect's authorization code flow, with PKCE.
 *
 *   begin    discovery -> the page gets a ticket, keeps it, and sends the browser to the provider
 *            the provider sends the browser back to SIGN_IN_PATH, with a code and the state
 *   finish   the state fits the ticket -> discovery -> token -> keys -> [user info] -> the person and their roles
 *
 * The state, the nonce and PKCE's verifier are derived from the ticket and a key of this process. So they bind a code
 * to the browser that asked for it, and anonymous callers leave nothing in memory. Nothing of the provider's is cached,
 * so a rotated key works at once.
 */
#ifndef CONSOLE_SIGN_IN_H
#define CONSOLE_SIGN_IN_H

#include "console/environment.h"
#include "console/link.h"
#include "control/security/caller.h"

struct sign_ins;

struct sign_in_result {
	struct http_exchange *exchange;
	const struct caller *caller;
	json_t *person;			/* as in control/security/people.h; NULL: the provider has not named one */
	const char *refusal;		/* NULL: the person has a role */
};

/* The options must outlive it. on_finished must respond. */
struct sign_ins *sign_ins_open(const struct console_options *options,
			       void (*on_finished)(void *ctx, const struct sign_in_result *result), void *ctx);
/* Responds with { url, ticket }. */
void sign_ins_begin(struct sign_ins *sign_ins, struct http_exchange *exchange);
/* The input is { ticket }, with the provider's state, iss, and code or error. on_finished may be called at once. */
void sign_ins_finish(struct sign_ins *sign_ins, json_t *input, const struct caller *caller,
		     struct http_exchange *exchange);

#endif
