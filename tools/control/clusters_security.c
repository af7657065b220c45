/* clusters_security.c - the options and verbs of `moldau clusters` for TLS and authentication; see clusters.h. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "auth/encoding.h"
#include "base/conf.h"
#include "base/mem.h"
#include "clusters.h"
#include "control/store/records.h"
#include "iam_command.h"
#include "impact/settings.h"
#include "json/record.h"
#include "os/disk/file_os.h"
#include "tools/oauth_client.h"
#include "tools/suggest.h"

enum method { METHOD_SCRAM, METHOD_IAM, METHOD_OAUTH, METHOD_TLS, METHOD_NONE, METHOD_N };

static bool parse_methods(const char *list, bool ret[METHOD_N])
{
	static const char *const names[METHOD_N] = { "scram", "iam", "oauth", "tls", "none" };
	struct str name;

	for (int32_t at = 0; conf_list_next(str_of(list), &at, &name);) {
		enum method m = 0;

		while (m < METHOD_N && !str_is(name, names[m]))
			m++;
		if (m == METHOD_N) {
			cli_error("--auth must be a list of scram, iam, oauth, tls and none", list, NULL);
			return false;
		}
		ret[m] = true;
	}
	return true;
}

/* A new object, or NULL after an error message. What an update leaves out stays as it is. */
static json_t *describe_oauth(const struct cli *c, bool is_on)
{
	static const struct {
		const char *option, *member;
	} parts[] = {
		{ "oauth-issuer", "issuer" },
		{ "oauth-audience", "audience" },
		{ "oauth-subject-claim", "subjectClaim" },
		{ "oauth-groups-claim", "groupsClaim" },
	};
	json_t *oauth = json_pack("{s:b}", "enabled", is_on);
	bool is_valid = true;

	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
		if (cli_has(c, parts[i].option))
			json_object_set_new(oauth, parts[i].member, record_string(cli_value(c, parts[i].option, "")));
	if (cli_has(c, "oauth-ca"))
		is_valid = json_object_set_new(oauth, "trustedCertificates", iam_read_file(c, "oauth-ca")) == 0;
	if (!is_on && json_object_size(oauth) > 1) {
		cli_error("the options --oauth-* need --auth oauth", NULL,
			  "List the other methods too, as in scram,oauth.");
		is_valid = false;
	}
	if (is_valid && cli_has(c, "oauth-issuer"))
		is_valid = oauth_check_issuer(record_text(oauth, "issuer"),
					      json_string_value(record_get(oauth, "trustedCertificates")));
	if (is_valid)
		return oauth;
	json_decref(oauth);
	return NULL;
}

/* Every method is named, so that an update turns off those that are not listed. */
static bool add_authentication(const struct cli *c, bool is_update, json_t *request)
{
	bool on[METHOD_N] = { false };

	if (!parse_methods(cli_value(c, "auth", ""), on))
		return false;
	if (cli_has(c, "client-ca") && !on[METHOD_TLS]) {
		cli_error("--client-ca needs --auth tls", NULL, NULL);
		return false;
	}
	json_t *oauth = describe_oauth(c, on[METHOD_OAUTH]);

	if (!oauth)
		return false;
	if (!cli_has(c, "auth")) {
		json_decref(oauth);
		return true;
	}
	json_t *authorities = cli_has(c, "client-ca") ? json_array() : NULL;

	for (int i = 0; cli_values(c, "client-ca", i); i++)
		json_array_append_new(authorities, record_string(cli_values(c, "client-ca", i)));
	json_object_set_new(request, "clientAuthentication", json_pack(
		"{s:{s:{s:b}, s:{s:b}}, s:{s:b, s:o*}, s:{s:b}}", "sasl", "scram", "enabled", on[METHOD_SCRAM],
		"iam", "enabled", on[METHOD_IAM], "tls", "enabled", on[METHOD_TLS],
		"certificateAuthorityArnList", authorities, "unauthenticated", "enabled", on[METHOD_NONE]));
	if (on[METHOD_OAUTH] || is_update)
		json_object_set(record_get(request, "clientAuthentication.sasl"), "moldauOAuth", oauth);
	json_decref(oauth);
	return true;
}

static const char *parse_encryption(const char *word)
{
	if (strcmp(word, "plaintext") == 0)
		return "PLAINTEXT";
	if (strcmp(word, "tls") == 0)
		return "TLS";
	if (strcmp(word, "both") == 0)
		return "TLS_PLAINTEXT";
	cli_error("--encryption must be plaintext, tls or both", word, NULL);
	return NULL;
}

bool clusters_add_security(const struct cli *c, bool creating, json_t *request)
{
	bool authenticates = strcmp(cli_value(c, "auth", "none"), "none") != 0;
	const char *mode = parse_encryption(cli_value(c, "encryption", authenticates ? "tls" : "plaintext"));

	if (!mode || !add_authentication(c, !creating, request))
		return false;
	if (creating && authenticates)
		json_object_set_new(request, "moldauDenyByDefault", json_true());
	if (creating || authenticates || cli_has(c, "encryption"))
		json_object_set_new(request, "encryptionInfo", json_pack(
			"{s:{s:s, s:o*}}", "encryptionInTransit", "clientBroker", mode,
			"inCluster", creating ? json_boolean(strcmp(mode, "PLAINTEXT") != 0) : NULL));
	return true;
}

/* ---- the security settings of a backup's original ---- */

static bool has_method(const json_t *original, const char *name)
{
	const json_t *methods = record_get(original, "auth");

	/* A restore point has no name for OAuth, which is the only other method of a managed cluster. */
	if (strcmp(name, "oauth") == 0)
		name = "other";
	for (size_t i = 0; i < json_array_size(methods); i++)
		if (strcmp(json_string_value(json_array_get(methods, i)), name) == 0)
			return true;
	return false;
}

/* Why the original's authentication cannot be taken from the backup. NULL: it can. */
static const char *find_missing_authentication(const json_t *original, const json_t *spec)
{
	if (!json_is_object(original))
		return "this restore point is from a release before 0.11.0, and lacks the security settings";
	/* Its listeners without a login may have been reachable only from a private network. */
	if (!json_is_true(record_get(original, "is_managed")))
		return "the original was not a managed cluster";
	if (has_method(original, "tls"))
		return "the original accepted client certificates, whose CAs are not in the backup";
	if (has_method(original, "oauth") && !spec_get_oauth(spec))
		return "the original accepted OAuth, whose issuer and audience are not in this restore point";
	return NULL;
}

static void keep_listeners(const struct cli *c, const json_t *original, json_t *changes)
{
	json_t *in_transit = record_get(changes, "encryptionInfo.encryptionInTransit");

	json_object_set_new(changes, "clientAuthentication",
			    json_pack("{s:{s:{s:b}, s:{s:b}}, s:{s:b}}", "sasl", "scram", "enabled",
				      has_method(original, "scram"), "iam", "enabled", has_method(original, "iam"),
				      "unauthenticated", "enabled", has_method(original, "none")));
	if (has_method(original, "oauth"))
		json_object_set_new(record_get(changes, "clientAuthentication.sasl"), "moldauOAuth",
				    json_pack("{s:b}", "enabled", true));
	if (cli_has(c, "encryption"))
		return;
	json_object_set_new(in_transit, "clientBroker",
			    json_string(parse_encryption(record_text(original, "encryption"))));
	json_object_set(in_transit, "inCluster", record_get(original, "encrypts_replication"));
}

/*
 * The ACLs name subjects and groups, so they mean the same only with the same claims. A known original may have changed
 * its issuer since the restore point, so then the issuer has to be named.
 */
static void keep_oauth(json_t *original, bool is_known, json_t *oauth)
{
	const json_t *issuer = record_get(oauth, "issuer");

	if (issuer ? json_equal(issuer, record_get(original, "issuer")) : !is_known)
		json_object_update_missing(oauth, original);
}

static bool denies_by_default(const json_t *original)
{
	const json_t *value = json_object_get(record_get(original, "settings"), OPEN_SETTING);

	return json_is_string(value) && strcmp(json_string_value(value), "false") == 0;
}

/* As the text of a configuration. */
static json_t *encode_settings(const json_t *settings)
{
	char *text = json_dumps(settings, JSON_COMPACT);
	struct buf base64;

	buf_init(&base64, 2 * strlen(text) + 8);
	base64_append(&base64, BASE64_STANDARD, bytes_of_str(str_of(text)));
	json_t *encoded = json_stringn((const char *)base64.p, base64.len);

	buf_release(&base64);
	free(text);
	return encoded;
}

/*
 * The control plane's record can be older than the restore point, if its state was restored from a backup. It then has
 * the settings from before the cluster was secured.
 */
static const char *find_surplus_authentication(const json_t *known, const json_t *original)
{
	const json_t *methods = record_get(known, "auth");

	if (!json_is_object(original))
		return NULL;
	for (size_t i = 0; i < json_array_size(methods); i++)
		if (!has_method(original, json_string_value(json_array_get(methods, i))))
			return "the stored settings admit clients that the original refused at the restore point";
	return NULL;
}

/* Whether the new cluster needs the access settings of the restore point. */
static bool needs_settings(const struct cli *c, const json_t *known, const json_t *original)
{
	if (!json_is_true(record_get(original, "enforces_acls")))
		return false;
	/* Without authentication, a cluster that denies by default would serve nobody. */
	if (strcmp(cli_value(c, "auth", ""), "none") == 0)
		return false;
	if (!known)
		return true;
	return denies_by_default(original) && json_is_true(record_get(known, "security.allowsWithoutAcl"));
}

/* The point's access settings are those that a broker ran with, so they go before those of its configuration. */
static void keep_settings(const struct cli *c, const json_t *known, const json_t *contents, json_t *request)
{
	const json_t *original = record_get(contents, "security");
	bool keeps_access = needs_settings(c, known, original);
	json_t *settings = json_object();

	if (!known)
		json_object_update(settings, spec_get_server_properties(record_get(contents, "original.spec")));
	json_object_del(settings, OPEN_SETTING);
	if (keeps_access)
		json_object_update(settings, record_get(original, "settings"));
	/* A managed cluster has no super.users, and is more closed without them. */
	json_object_del(settings, "super.users");
	if (json_object_size(settings) > 0)
		json_object_set_new(request, "serverProperties", encode_settings(settings));
	json_decref(settings);
	/* The cluster must stay closed when a new configuration replaces these settings. */
	if (keeps_access && denies_by_default(original))
		json_object_set_new(record_get(request, "provisioned"), "moldauDenyByDefault", json_true());
}

int clusters_keep_security(const struct cli *c, const json_t *backup, const json_t *contents, json_t *request)
{
	const json_t *original = record_get(contents, "security"), *spec = record_get(contents, "original.spec");
	const json_t *known = record_get(backup, "clusterArn") ? backup : NULL;
	const char *missing = known ? find_surplus_authentication(record_get(known, "security"), original) :
				      find_missing_authentication(original, spec);
	json_t *changes = record_get(request, "provisioned");

	if (missing && !cli_has(c, "auth")) {
		cli_error("--auth is needed", missing,
			  "Give --auth, --client-ca and --oauth-* as the original had them, or --auth none for an open "
			  "cluster.");
		return CLI_USAGE;
	}
	if (!known && !cli_has(c, "auth"))
		keep_listeners(c, original, changes);
	if (json_is_true(record_get(spec_get_oauth(changes), "enabled")))
		keep_oauth(spec_get_oauth(spec), known != NULL, spec_get_oauth(changes));
	keep_settings(c, known, contents, request);
	return CLI_OK;
}

/* ---- the verbs ---- */

/* Closing the cluster now would stop the applications that have just moved to a login, and have no ACLs yet. */
static void warn_if_open(const struct clusters_command *cmd)
{
	json_t *described;

	if (clusters_read_back(cmd, &described) != CLI_OK)
		return;
	if (json_is_true(record_get(described, "moldau.allowsWithoutAcl")))
		suggest_line(stderr,
			     "moldau: warning: every user may still use each topic that has no ACL. Add ACLs for "
			     "your clients, and run `moldau clusters configure %s --set "
			     "allow.everyone.if.no.acl.found=false`",
			     cmd->name);
	json_decref(described);
}

int clusters_set_security(const struct clusters_command *cmd)
{
	json_t *request = json_object();

	if (!clusters_add_security(cmd->cli, false, request)) {
		json_decref(request);
		return CLI_USAGE;
	}
	int status = clusters_run_update(cmd, "PATCH", "/security", request);

	if (status == CLI_OK && !cli_has(cmd->cli, "no-wait"))
		warn_if_open(cmd);
	return status;
}

int clusters_import_ca(const struct clusters_command *cmd)
{
	char *text = file_read_text(cmd->name, NULL);
	json_t *response = NULL;

	if (!text) {
		cli_error("cannot read the certificate", strerror(errno), NULL);
		return CLI_FAILED;
	}
	if (strstr(text, "PRIVATE KEY")) {
		cli_error("the file holds a private key, and was not sent", NULL, "Give one CA certificate in PEM.");
		mem_free(text);
		return CLI_FAILED;
	}
	int status = msk_call(&cmd->client, "POST", json_string("/moldau/v1/certificate-authorities"),
			      json_pack("{s:o}", "certificate", record_string(text)), &response);

	if (status == CLI_OK && cli_json(cmd->cli))
		cli_print_json(json_incref(response), JSON_INDENT(2));
	else if (status == CLI_OK)
		puts(record_text(response, "arn"));
	json_decref(response);
	mem_free(text);
	return status;
}
