/*
 * users.c - compares the SCRAM users of the two clusters. See inventory.h.
 *
 * Kafka's protocol shows only a user's name and mechanisms. A user of that name here may have a mistyped or outdated
 * password, or be somebody else, who would get the source's ACLs. So the password is an item of its own, and is always
 * unknown. Accepting all passwords then still leaves a missing user to be reported.
 *
 * Deleting a user leaves its ACLs. If the user was created here before it was deleted at the source, those ACLs would
 * let it in again after the move.
 */
#include "auth/records.h"
#include "base/strings.h"
#include "broker/mirror/check/inventory.h"

typedef struct describe_user_scram_credentials_response_describe_user_scram_credentials_result described_user;

struct local_user {
	struct smap_node by_name;
	const described_user *described;
	bool is_judged;
};

static void index_users(struct task *t, const struct describe_user_scram_credentials_response *here, struct smap *ret)
{
	smap_init(ret, rng_next(&t->process->env->rng));
	for (int32_t i = 0; here && i < here->results_n; i++) {
		struct local_user *user = task_alloc(t, 1, sizeof *user);

		user->described = &here->results[i];
		if (!smap_find(ret, user->described->user))
			smap_add(ret, &user->by_name, user->described->user);
	}
}

static struct local_user *find_user(const struct smap *users, struct str name)
{
	struct smap_node *node = smap_find(users, name);

	return node ? SMAP_OF(node, struct local_user, by_name) : NULL;
}

static bool has_mechanism(const described_user *user, int8_t mechanism)
{
	for (int32_t i = 0; i < user->credential_infos_n; i++)
		if (user->credential_infos[i].mechanism == mechanism)
			return true;
	return false;
}

/* Nothing tells which one an application uses. */
static bool has_all_mechanisms(const described_user *here, const described_user *source)
{
	for (int32_t i = 0; i < source->credential_infos_n; i++)
		if (!has_mechanism(here, source->credential_infos[i].mechanism))
			return false;
	return true;
}

static void compare_user(struct task *t, const described_user *source, struct local_user *here)
{
	if (!here) {
		inventory_add(t, ITEM_USER, ITEM_DIFFERENT, source->user,
			      "This SCRAM user is missing in this cluster, and passwords cannot be copied. Create it "
			      "with `moldau users set`.");
		return;
	}
	here->is_judged = true;
	if (has_all_mechanisms(here->described, source))
		inventory_add(t, ITEM_USER, ITEM_EQUAL, source->user, "A user with this name exists in this cluster.");
	else
		inventory_add(t, ITEM_USER, ITEM_DIFFERENT, source->user,
			      "The source has a SCRAM mechanism for this user that is missing here. `moldau users set` "
			      "stores both.");
	if (!t->survey.is_this_cluster)
		inventory_add(t, ITEM_PASSWORD, ITEM_UNKNOWN, source->user,
			      "Passwords cannot be compared. If an application uses this user, log in to this cluster "
			      "with its current credentials. Then accept this item.");
}

static void judge_principal(struct task *t, const struct smap *users, struct str principal)
{
	struct local_user *user = str_skip_prefix(&principal, "User:") ? find_user(users, principal) : NULL;

	if (!user || user->is_judged)
		return;
	user->is_judged = true;
	inventory_add(t, ITEM_USER, ITEM_UNKNOWN, principal,
		      "The source has ACLs for this user, but only this cluster has its SCRAM credentials. If the user "
		      "was deleted at the source, delete it here with `moldau users delete`. If it logs in there in "
		      "another way, accept it.");
}

void users_compare(struct task *t, const struct describe_user_scram_credentials_response *source,
		   const struct describe_user_scram_credentials_response *here, const struct create_acls_request *acls)
{
	bool has_promotion_ahead = check_covers_any(t);
	struct smap users;

	index_users(t, here, &users);
	for (int32_t i = 0; i < source->results_n; i++)
		compare_user(t, &source->results[i], find_user(&users, source->results[i].user));

	/* After the move, the source's users are deleted because they are no longer needed there. */
	for (int32_t i = 0; i < acls->creations_n && has_promotion_ahead; i++)
		if (acls->creations[i].permission_type == ACL_ALLOW)
			judge_principal(t, &users, acls->creations[i].principal);
	smap_release(&users);
}
