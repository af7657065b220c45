/* users.c - see users.h. */
#include "users.h"

#include "base/minmax.h"
#include "base/strings.h"
#include "os/crypto/crypto_os.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define PAGE_USERS 250
#define SALT_BYTES 24			/* as long as the salt that a broker makes up for an unknown user */

typedef struct alter_user_scram_credentials_request_scram_credential_deletion scram_deletion;
typedef struct alter_user_scram_credentials_request_scram_credential_upsertion scram_upsertion;

struct page {
	struct user_change *users;
	struct kc_outcome *results;
	bool is_sent[PAGE_USERS];
	int32_t n;
};

struct kc_outcome ops_list_users(struct kc *k, const char *const *names, int32_t n, struct listed_users *ret)
{
	const struct describe_user_scram_credentials_request request = {
		.users = admin_command_alloc(k, (size_t)n, sizeof *request.users),
		.users_n = n > 0 ? n : -1,
	};
	struct describe_user_scram_credentials_response response;

	for (int32_t i = 0; i < n; i++)
		request.users[i].name = str_of(names[i]);
	struct kc_outcome outcome = ops_call(k, KC_ANY, KAFKA_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, &request, &response);

	*ret = (struct listed_users){ response.results, response.error_code == KAFKA_NONE ? response.results_n : 0 };
	return kc_succeeded(outcome) ? kc_refusal(response.error_code, response.error_message) : outcome;
}

static scram_upsertion make_upsertion(struct kc *k, const struct user_change *user, enum scram_mechanism mechanism)
{
	const struct credential_change *change = &user->credentials[mechanism];
	uint8_t *salt = admin_command_alloc(k, SALT_BYTES, 1), *salted = admin_command_alloc(k, DIGEST_BYTES_MAX, 1);
	enum digest digest = scram_digest(mechanism);
	const scram_upsertion upsertion = {
		.name = user->name,
		.mechanism = (int8_t)mechanism,
		.iterations = change->iterations,
		.salt = { salt, SALT_BYTES },
		.salted_password = { salted, digest_bytes(digest) },
		.is_new = user->is_new,
	};

	crypto_os()->random(salt, SALT_BYTES);
	crypto_os()->pbkdf2(digest, bytes_of_str(str_of(change->password)), upsertion.salt, change->iterations, salted);
	return upsertion;
}

static struct kc_outcome find_result(const struct alter_user_scram_credentials_response *response, struct str user)
{
	for (int32_t i = 0; i < response->results_n; i++)
		if (str_eq(response->results[i].user, user))
			return kc_refusal(response->results[i].error_code, response->results[i].error_message);
	return kc_failure(E_BAD);
}

/* A deletion beside the new password asks the broker to close the user's connections (auth/admin/admin_users.c). */
static bool sends_deletion(const struct user_change *user, enum scram_mechanism mechanism)
{
	const struct credential_change *change = &user->credentials[mechanism];

	return change->deletes || (change->password && user->disconnects && !user->stays_connected);
}

/* Sends the credentials from `first` to `last` of the users that are marked, and sets their results. */
static struct kc_outcome send_page(struct kc *k, struct page *page, enum scram_mechanism first,
				   enum scram_mechanism last)
{
	struct alter_user_scram_credentials_request request = {
		.deletions = admin_command_alloc(k, 2 * (size_t)page->n, sizeof *request.deletions),
		.upsertions = admin_command_alloc(k, 2 * (size_t)page->n, sizeof *request.upsertions),
	};
	struct alter_user_scram_credentials_response response;

	for (int32_t i = 0; i < page->n; i++)
		for (enum scram_mechanism m = first; page->is_sent[i] && m <= last; m++) {
			const struct user_change *user = &page->users[i];

			if (sends_deletion(user, m))
				request.deletions[request.deletions_n++] = (scram_deletion){ user->name, (int8_t)m };
			if (user->credentials[m].password)
				request.upsertions[request.upsertions_n++] = make_upsertion(k, user, m);
		}
	if (request.deletions_n + request.upsertions_n == 0)
		return KC_SUCCESS;
	struct kc_outcome outcome = ops_call(k, KC_ANY, KAFKA_ALTER_USER_SCRAM_CREDENTIALS, 0, &request, &response);
	struct kc_outcome overall = outcome;

	for (int32_t i = 0; i < page->n; i++) {
		if (!page->is_sent[i])
			continue;
		page->results[i] = kc_succeeded(outcome) ? find_result(&response, page->users[i].name) : outcome;
		if (page->results[i].err != OK)
			overall = page->results[i];
	}
	return overall;
}

static bool changes_both(const struct user_change *user)
{
	for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++)
		if (!user->credentials[m].deletes && !user->credentials[m].password)
			return false;
	return true;
}

/* Apache Kafka takes only one change of a user in a request. */
static struct kc_outcome alter_page(struct kc *k, struct page *page)
{
	for (int32_t i = 0; i < page->n; i++)
		page->is_sent[i] = true;
	struct kc_outcome outcome = send_page(k, page, SCRAM_SHA_256, SCRAM_SHA_512);

	for (int32_t i = 0; i < page->n; i++) {
		page->is_sent[i] = page->results[i].code == KAFKA_DUPLICATE_RESOURCE && page->users[i].disconnects;
		page->users[i].stays_connected = page->is_sent[i];
	}
	if (kc_succeeded(outcome))
		outcome = send_page(k, page, SCRAM_SHA_256, SCRAM_SHA_512);
	for (int32_t i = 0; i < page->n; i++)
		page->is_sent[i] = page->results[i].code == KAFKA_DUPLICATE_RESOURCE && changes_both(&page->users[i]);
	for (enum scram_mechanism m = SCRAM_SHA_256; kc_succeeded(outcome) && m <= SCRAM_SHA_512; m++) {
		outcome = send_page(k, page, m, m);
		for (int32_t i = 0; i < page->n; i++)
			page->is_sent[i] &= kc_succeeded(page->results[i]);
	}
	return outcome;
}

struct kc_outcome ops_alter_users(struct kc *k, struct user_change *v, int32_t n, struct kc_outcome **ret)
{
	struct kc_outcome outcome = KC_SUCCESS;

	*ret = admin_command_alloc(k, (size_t)n, sizeof **ret);
	for (int32_t first = 0; first < n; first += PAGE_USERS) {
		struct page page = { &v[first], *ret + first, .n = min(n - first, PAGE_USERS) };

		for (int32_t i = 0; i < page.n; i++)
			page.results[i] = outcome;
		if (kc_succeeded(outcome))
			outcome = alter_page(k, &page);
	}
	return outcome;
}
