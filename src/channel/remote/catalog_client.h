/* catalog_client.h - requests with JSON to a REST catalog, with a token, with OAuth, or signed by SigV4. */
#ifndef CHANNEL_REMOTE_CATALOG_CLIENT_H
#define CHANNEL_REMOTE_CATALOG_CLIENT_H

#include "channel/remote/exchange.h"
#include "channel/remote/storage.h"

#define CATALOG_PATH_BYTES 4096

enum catalog_auth { CATALOG_AUTH_NONE, CATALOG_AUTH_TOKEN, CATALOG_AUTH_OAUTH, CATALOG_AUTH_SIGV4 };

struct catalog_client {			/* starts zeroed, and owns its strings */
	struct storage *storage;
	struct http_client http;
	struct store_endpoint endpoint;
	char *base_path;		/* that of iceberg.catalog.url, without a final slash */
	char *ca_file, *signing_name;
	enum catalog_auth auth;
	char *token_url, *token_form;	/* the request for an OAuth token */
	char *other_token_form;		/* the token's form with the other default scope; NULL: the scope is set */
	char *authorization;		/* the header with the token; NULL: there is none yet */
	uint64_t renew_at_us;		/* monotonic */
};

struct catalog_request {
	const char *verb;		/* for messages: "load the table" */
	const char *path;		/* from the root of the server, encoded; shorter than CATALOG_PATH_BYTES */
	struct aws_field parameter;	/* of the query; its value may be null */
	const json_t *body;		/* NULL: it is a GET */
	int status;			/* a result; 0: there was no response */
};

/* OK, or E_BAD with why naming the setting. The client is released in any case. */
int catalog_client_open(struct catalog_client *client, const struct properties *settings, struct storage *storage,
			char *why);
void catalog_client_release(struct catalog_client *client);
/* The results are those of channel/ports.h. After OK, *ret is a new object, or NULL if the response is none. */
int catalog_client_send(struct catalog_client *client, struct catalog_request *request, json_t **ret, char *why);

#endif
