/* admin_users.c - DescribeUserScramCredentials and AlterUserScramCredentials; see admin.h. */
#include <stdlib.h>

#include "auth/admin/admin.h"
#include "auth/initial_users.h"
#include "auth/sasl/scram.h"
#include "auth/settings.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "wire/kafka_error.h"

#define RANDOM_SALT_BYTES 24
#define VALUE_MAX ((size_t)4 * AUTH_NAME_MAX)

typedef struct describe_user_scram_credentials_response_describe_user_scram_credentials_result user_description;
typedef struct alter_user_scram_credentials_response_alter_user_scram_credentials_result alter_result;
typedef struct alter_user_scram_credentials_request_scram_credential_upsertion upsertion;

/* A deletion or an upsertion. */
struct change {
	struct str name;
	int8_t mechanism;
	const upsertion *upsertion;	/* NULL: a deletion */
};

/* The deletion of a credential comes before its upsertion. */
static int compare_changes(const void *a, const void *b)
{
	const struct change *x = a, *y = b;
	int order = str_cmp(x->name, y->name);

	if (order == 0)
		order = x->mechanism - y->mechanism;
	return order != 0 ? order : (x->upsertion != NULL) - (y->upsertion != NULL);
}

static void describe_user(struct admin *x, const struct auth_user *user, user_description *d)
{
	d->user = admin_copy(x, user->name);
	d->error_message = STR_NULL;
	d->credential_infos = admin_alloc(x, 2, sizeof *d->credential_infos);
	for (int m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++) {
		if (user->credentials[m - 1].iterations == 0)
			continue;
		d->credential_infos[d->credential_infos_n].mechanism = (int8_t)m;
		d->credential_infos[d->credential_infos_n++].iterations = user->credentials[m - 1].iterations;
	}
}

void admin_describe_users(struct admin *x, const struct describe_user_scram_credentials_request *q,
			  struct describe_user_scram_credentials_response *r)
{
	uint32_t n = q->users_n > 0 ? (uint32_t)q->users_n : x->state->users_n;

	*r = (struct describe_user_scram_credentials_response){
		.error_message = STR_NULL, .results = admin_alloc(x, n, sizeof *r->results),
	};
	if (q->users_n <= 0) {
		for (uint32_t i = 0; i < n; i++)
			describe_user(x, x->state->users[i], &r->results[r->results_n++]);
		return;
	}
	struct change *names = admin_alloc(x, n, sizeof *names);

	for (uint32_t i = 0; i < n; i++)
		names[i].name = q->users[i].name;
	qsort(names, n, sizeof *names, compare_changes);
	for (uint32_t i = 0; i < n; i++) {
		const struct auth_user *user = auth_find_user(x->state, names[i].name);
		bool repeated = i + 1 < n && str_eq(names[i].name, names[i + 1].name);

		if (i > 0 && str_eq(names[i].name, names[i - 1].name))
			continue;
		if (user && !repeated) {
			describe_user(x, user, &r->results[r->results_n++]);
			continue;
		}
		r->results[r->results_n++] = (user_description){
			.user = names[i].name,
			.error_code = repeated ? KAFKA_DUPLICATE_RESOURCE : KAFKA_RESOURCE_NOT_FOUND,
			.error_message = admin_message(x, repeated ?
				"Cannot describe SCRAM credentials for the same user twice in a single request: " :
				"Attempt to describe a user credential that does not exist: ", names[i].name, ""),
		};
	}
}

static bool refuse(alter_result *result, int16_t code, const char *message)
{
	result->error_code = code;
	result->error_message = str_of(message);
	return false;
}

static bool apply_change(const struct admin *x, const struct change *c, struct auth_user *user, alter_result *result)
{
	const upsertion *u = c->upsertion;

	if (c->name.len <= 0 || c->name.len > AUTH_NAME_MAX)
		return refuse(result, KAFKA_UNACCEPTABLE_CREDENTIAL, "A user name must have 1 to 1024 bytes");
	if (c->mechanism != SCRAM_SHA_256 && c->mechanism != SCRAM_SHA_512)
		return refuse(result, KAFKA_UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism");
	struct scram_credential *credential = &user->credentials[c->mechanism - 1];
	enum digest digest = scram_digest((enum scram_mechanism)c->mechanism);

	if (!u && credential->iterations == 0)
		return refuse(result, KAFKA_RESOURCE_NOT_FOUND,
			      "Attempt to delete a user credential that does not exist");
	if (!u) {
		credential->iterations = 0;
		return true;
	}
	const char *conflict = x->settings ? security_settings_check_user(x->settings, c->name) : NULL;

	if (conflict)
		return refuse(result, KAFKA_UNACCEPTABLE_CREDENTIAL, conflict);
	if (u->iterations < SCRAM_ITERATIONS_MIN || u->iterations > SCRAM_ITERATIONS_MAX)
		return refuse(result, KAFKA_UNACCEPTABLE_CREDENTIAL,
			      u->iterations < SCRAM_ITERATIONS_MIN ? "Too few iterations" : "Too many iterations");
	if (u->salt.len <= 0 || u->salt.len > SCRAM_SALT_MAX || u->salted_password.len != digest_bytes(digest))
		return refuse(result, KAFKA_UNACCEPTABLE_CREDENTIAL,
			      "The salt or the salted password has a wrong length");
	*credential = (struct scram_credential){ .iterations = u->iterations, .salt = u->salt };
	scram_derive_keys(x->crypto, digest, u->salted_password.p, credential);
	return true;
}

/*
 * The control plane restores a user that comes from a secret within half a minute. A deletion or a new password would
 * report success, and the revoked password would then work again.
 */
static bool check_owner(struct admin *x, const struct auth_user *user, alter_result *result)
{
	if (!user || !auth_find_owner(x->state, user, ""))
		return true;
	const struct auth_owner *help = auth_find_owner(x->state, user, AUTH_OWNER_HELP);

	result->error_code = KAFKA_POLICY_VIOLATION;
	result->error_message =
		admin_message(x, "This user comes from a secret, so the control plane would undo the change. ",
			      help ? str_of_bytes(help->contents) : STR("Change or disassociate the secret."), "");
	return false;
}

/*
 * Two clients may both find that a user is missing. Only one of them may create it, or the other's password would be
 * lost unnoticed. A request that is repeated after a lost response is recognized by its salt, which is random.
 */
static bool check_is_new(const struct auth_user *existing, const struct change *c, alter_result *result)
{
	if (!existing || !c->upsertion || !c->upsertion->is_new)
		return true;
	if (str_eq(str_of_bytes(existing->credentials[c->mechanism - 1].salt), str_of_bytes(c->upsertion->salt)))
		return true;
	return refuse(result, KAFKA_POLICY_VIOLATION,
		      "Somebody else has just created this user, and it keeps the password that they chose");
}

/*
 * Whoever has stolen a password stays connected when it is replaced. But an upsertion cannot end the user's sessions:
 * operators such as Strimzi's store the same password again and again, and with another salt it looks like a new one.
 * So a client asks for that by deleting the credential in the same request, whether or not the user has it. Apache
 * Kafka refuses such a pair, which tells the client that the connections stay open.
 */
static bool apply_changes(const struct admin *x, const struct change *v, uint32_t n, struct auth_user *user,
			  alter_result *result)
{
	for (uint32_t i = 0; i < n; i++) {
		bool is_superseded = i + 1 < n && v[i].mechanism == v[i + 1].mechanism;

		if (is_superseded && compare_changes(&v[i], &v[i + 1]) == 0)
			return refuse(result, KAFKA_DUPLICATE_RESOURCE,
				      "A user credential cannot be altered twice in the same request");
		if (!is_superseded && !apply_change(x, &v[i], user, result))
			return false;
	}
	return true;
}

static bool has_deletion(const struct change *v, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (!v[i].upsertion)
			return true;
	return false;
}

/* All changes of one user take effect together, or none does. */
static void alter_user(struct admin *x, const struct change *v, uint32_t n, alter_result *result)
{
	const struct auth_user *existing = auth_find_user(x->state, v[0].name);
	struct auth_user user = existing ? *existing : (struct auth_user){ .name = v[0].name };
	char path[AUTH_PATH_MAX];
	struct buf value;

	*result = (alter_result){ .user = v[0].name, .error_message = STR_NULL };
	bool ok = check_owner(x, existing, result) && apply_changes(x, v, n, &user, result);

	for (uint32_t i = 0; ok && i < n; i++)
		ok = check_is_new(existing, &v[i], result);
	if (ok && !existing && x->state->users_n + x->writes_n > ADMIN_RECORDS_MAX)
		ok = refuse(result, KAFKA_POLICY_VIOLATION, "A cluster can have at most 100000 users");
	if (!ok)
		return;
	/* Sessions are bound to the node, so the deletion of either credential replaces it. */
	if (existing && has_deletion(v, n)) {
		admin_delete(x, &existing->origin);
		existing = NULL;
	}
	if (user.credentials[0].iterations == 0 && user.credentials[1].iterations == 0)
		return;
	buf_init(&value, VALUE_MAX);
	auth_encode_user(x->crypto, &user, &value, path);
	admin_put(x, path, &value, existing ? &existing->origin : NULL);
}

void admin_alter_users(struct admin *x, const struct alter_user_scram_credentials_request *q,
		       struct alter_user_scram_credentials_response *r)
{
	uint32_t deletions = (uint32_t)max(q->deletions_n, 0);
	uint32_t n = deletions + (uint32_t)max(q->upsertions_n, 0);
	struct change *v = admin_alloc(x, n, sizeof *v);

	*r = (struct alter_user_scram_credentials_response){ .results = admin_alloc(x, n, sizeof *r->results) };
	for (uint32_t i = 0; i < deletions; i++)
		v[i] = (struct change){ q->deletions[i].name, q->deletions[i].mechanism, NULL };
	for (uint32_t i = deletions; i < n; i++) {
		const upsertion *u = &q->upsertions[i - deletions];

		v[i] = (struct change){ u->name, u->mechanism, u };
	}
	qsort(v, n, sizeof *v, compare_changes);
	admin_begin_batch(x, AUTH_USERS, n + deletions);
	for (uint32_t first = 0, end = 0; first < n; first = end) {
		alter_result *result = &r->results[r->results_n++];

		while (end < n && str_eq(v[end].name, v[first].name))
			end++;
		result->user = v[first].name;
		if (n > ADMIN_ENTRIES_MAX)
			refuse(result, KAFKA_POLICY_VIOLATION, "The request changes too many credentials at once");
		else
			alter_user(x, v + first, end - first, result);
	}
}

/* With the credentials of all entries of this name. Only the first of those entries creates the user. */
static void create_initial_user(struct admin *x, struct initial_users *users, uint32_t index)
{
	struct auth_user user = { .name = users->v[index].name };
	char path[AUTH_PATH_MAX];
	struct buf value;

	for (uint32_t i = 0; i < users->n; i++) {
		struct initial_user *entry = &users->v[i];

		if (!str_eq(entry->name, user.name))
			continue;
		if (i < index)
			return;
		if (entry->salt_len == 0) {
			entry->salt_len = RANDOM_SALT_BYTES;
			x->crypto->random(entry->salt, RANDOM_SALT_BYTES);
		}
		user.credentials[entry->mechanism - 1] = initial_user_credential(x->crypto, entry);
	}
	buf_init(&value, VALUE_MAX);
	auth_encode_user(x->crypto, &user, &value, path);
	admin_put(x, path, &value, NULL);
}

void admin_create_initial_users(struct admin *x, struct str setting)
{
	/*
	 * The directory outlives its last user. Were it enough that the user is missing, every start of a broker would
	 * bring back an administrator who was deleted. Of two brokers that create the directory at once, one fails.
	 */
	if (x->state->directory_versions[AUTH_USERS] >= 0)
		return;
	struct initial_users *users = admin_alloc(x, 1, sizeof *users);

	if (initial_users_parse(setting, users) != NULL || users->n == 0)
		return;
	admin_begin_batch(x, AUTH_USERS, users->n);
	for (uint32_t i = 0; i < users->n; i++)
		create_initial_user(x, users, i);
}
