/* test_initial_users.c - initial.scram.users: its syntax, and when its users are created. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "auth/admin/admin.h"
#include "auth/initial_users.h"
#include "auth/sasl/scram.h"
#include "base/rng.h"
#include "base/strings.h"
#include "base/text.h"
#include "os/crypto/crypto_os.h"

/* The salt is that of RFC 7677, and the salted password is that of its password "pencil". */
#define SALTED "SCRAM-SHA-256=[name=user,salt=\"W22ZaJ0SNY7soEsUEjb6gQ==\"," \
	       "saltedpassword=\"xKSVEDI6tPlSysH6mUQZOeeOp01r6B3fcJbodRPcYV0=\"]"

Test(initial_users, mistakes_are_named)
{
	static const char *const rows[][2] = {
		{ "admin:secret", "must look like" },
		{ "SCRAM-SHA-1=[name=a,password=b]", "must look like" },
		{ "SCRAM-SHA-512=[name=a,password=b", "must look like" },
		{ "SCRAM-SHA-512=[name=a,pasword=b]", "the fields" },
		{ "SCRAM-SHA-512=[name=a,name=b,password=b]", "twice" },
		{ "SCRAM-SHA-512=[name=a,password=\"b]", "not closed" },
		{ "SCRAM-SHA-512=[name=a]", "either" },
		{ "SCRAM-SHA-512=[name=a,password=]", "empty" },
		{ "SCRAM-SHA-512=[password=b]", "needs a name" },
		{ "SCRAM-SHA-512=[name=a,password=b,iterations=100]", "4096" },
		{ "SCRAM-SHA-512=[name=a,saltedpassword=YQ==]", "needs the salt" },
		{ "SCRAM-SHA-512=[name=a,salt=YQ==,saltedpassword=YQ==]", "of 64" },
		{ "SCRAM-SHA-512=[name=a,salt=YQ==,storedkey=YQ==]", "must be set together" },
		{ "SCRAM-SHA-512=[name=a,salt=YQ==,storedkey=YQ==,serverkey=YQ==]", "each key" },
		{ "SCRAM-SHA-512=[name=a,password=b,serverkey=YQ==]", "either" },
		{ "SCRAM-SHA-512=[name=a,password=b],SCRAM-SHA-512=[name=c,password=d]", "semicolons" },
		{ "SCRAM-SHA-512=[name=a,password=b];SCRAM-SHA-512=[name=a,password=d]", "two entries" },
	};
	struct initial_users users;

	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const char *why = initial_users_parse(str_of(rows[i][0]), &users);

		cr_expect(why && strstr(why, rows[i][1]), "%s: %s", rows[i][0], why ? why : "accepted");
	}
}

/* The keys are those of RFC 7677's example too. */
Test(initial_users, stored_keys_give_the_same_credential_as_the_salted_password)
{
	struct initial_users users;

	cr_assert_null(initial_users_parse(STR(SALTED ";SCRAM-SHA-256=[name=other,salt=W22ZaJ0SNY7soEsUEjb6gQ==,"
						      "storedkey=WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=,"
						      "serverkey=wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=]"),
					   &users));
	struct scram_credential salted = initial_user_credential(crypto_os(), &users.v[0]);
	struct scram_credential stored = initial_user_credential(crypto_os(), &users.v[1]);

	cr_expect_arr_eq(stored.stored_key, salted.stored_key, digest_bytes(DIGEST_SHA256));
	cr_expect_arr_eq(stored.server_key, salted.server_key, digest_bytes(DIGEST_SHA256));
}

Test(initial_users, random_passwords_are_read_back)
{
	for (uint64_t seed = 0; seed < 2000; seed++) {
		char passwords[INITIAL_USERS_MAX + 1][9] = { { 0 } }, setting[2000];
		struct text text = text_open(setting, sizeof setting);
		struct initial_users users;
		struct rng rng;

		rng_init(&rng, seed);
		uint32_t n = rng_below(&rng, INITIAL_USERS_MAX + 2);

		for (uint32_t i = 0; i < n; i++) {
			for (uint32_t len = 1 + rng_below(&rng, 8); len > 0; len--)
				passwords[i][len - 1] = "ab ,;=[]\\"[rng_below(&rng, 9)];
			const char *quote = strpbrk(passwords[i], ",]") || rng_below(&rng, 2) ? "\"" : "";

			text.len += (size_t)snprintf(setting + text.len, sizeof setting - text.len,
						     " SCRAM-SHA-512=[name=u%u,password=%s%s%s] ;", i, quote,
						     passwords[i], quote);
		}
		bool is_right = (initial_users_parse(str_of(setting), &users) == NULL) == (n <= INITIAL_USERS_MAX);

		for (uint32_t i = 0; n <= INITIAL_USERS_MAX && i < n; i++)
			is_right &= users.n == n && str_is(users.v[i].password, passwords[i]);
		if (!is_right)
			cr_assert_fail("seed %d: %s", (int)seed, setting);
	}
}

Test(initial_users, they_are_created_only_if_there_never_was_a_user)
{
	struct str setting = STR(SALTED ";SCRAM-SHA-512=[name=user,password=pencil,iterations=8192]");
	struct auth_state state = { .directory_versions = { -1, -1, -1, -1 } };
	struct auth_user user;
	struct arena arena;

	arena_init(&arena, 4096, 1 << 20);
	struct admin batch = { .state = &state, .crypto = crypto_os(), .arena = &arena };

	admin_create_initial_users(&batch, setting);
	cr_assert_eq(batch.writes_n, 2);
	cr_expect(batch.writes[0].kind == ADMIN_CREATE && str_is(batch.writes[0].path, "/users"));
	cr_assert(auth_decode_user(batch.writes[1].value, &user));
	for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++) {
		const struct scram_credential *stored = &user.credentials[m - 1];
		struct scram_credential expected = scram_make_credential(crypto_os(), scram_digest(m),
									 bytes_of_str(STR("pencil")), stored->salt,
									 m == SCRAM_SHA_256 ? 4096 : 8192);

		cr_expect_eq(stored->iterations, expected.iterations);
		cr_expect_arr_eq(stored->stored_key, expected.stored_key, digest_bytes(scram_digest(m)));
	}
	state.directory_versions[AUTH_USERS] = 3;
	batch.writes_n = 0;
	admin_create_initial_users(&batch, setting);
	cr_expect_eq(batch.writes_n, 0);
	arena_release(&arena);
}
