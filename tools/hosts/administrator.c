/* administrator.c - see administrator.h. */
#include "administrator.h"

#include <stdlib.h>
#include <string.h>

#include "auth/encoding.h"
#include "auth/records.h"
#include "base/assert.h"
#include "base/properties_edit.h"
#include "host_settings.h"
#include "os/crypto/crypto_os.h"
#include "os/disk/fs_os.h"
#include "tools/client_config.h"
#include "tools/profile/profile_file.h"

#define SECRET_BYTES_MAX 32
#define PASSWORD_BYTES 16
#define SALT_BYTES 24

const char *administrator_make_secret(int32_t bytes)
{
	uint8_t secret[SECRET_BYTES_MAX];
	char *text = hosts_alloc(2 * SECRET_BYTES_MAX + 1);

	must(bytes <= SECRET_BYTES_MAX);
	crypto_os()->random(secret, (size_t)bytes);
	hex_encode((struct bytes){ secret, bytes }, text);
	return text;
}

static const char *encode(const uint8_t *bytes, int32_t len)
{
	struct buf text;

	buf_init(&text, 1024);
	base64_append(&text, BASE64_STANDARD, (struct bytes){ bytes, len });
	return hosts_adopt_buffer(&text);
}

const char *administrator_create(const struct directory *d)
{
	const char *password = administrator_make_secret(PASSWORD_BYTES);
	uint8_t salt[SALT_BYTES], salted[DIGEST_BYTES_MAX];

	hosts_write(directory_file(d, DIRECTORY_ADMIN), hosts_format(
		"# The super user of the cluster %s, for the --command-config of Kafka's tools and of moldau.\n"
		"security.protocol=SASL_SSL\n"
		"sasl.mechanism=SCRAM-SHA-512\n"
		"sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
		"username=\"admin\" password=\"%s\";\n"
		"ssl.truststore.type=PEM\n", d->inventory->name, password));
	crypto_os()->random(salt, sizeof salt);
	crypto_os()->pbkdf2(DIGEST_SHA512, bytes_of_str(str_of(password)), (struct bytes){ salt, sizeof salt },
			    SCRAM_ITERATIONS_MIN, salted);
	return hosts_format("# The first user. It is created once; later changes of this line have no effect.\n"
			    "initial.scram.users=SCRAM-SHA-512=[name=admin,iterations=%d,salt=\"%s\",\\\n"
			    "    saltedpassword=\"%s\"]\n",
			    SCRAM_ITERATIONS_MIN, encode(salt, sizeof salt),
			    encode(salted, digest_bytes(DIGEST_SHA512)));
}

static json_t *read_profiles(void)
{
	json_t *file = profile_file_read();

	if (!file)
		exit(CLI_USAGE);
	return file;
}

void administrator_check_profile_is_free(const char *name)
{
	json_t *file = read_profiles();
	bool exists = json_object_get(json_object_get(file, "profiles"), name) != NULL;

	json_decref(file);
	if (exists)
		hosts_fail(CLI_FAILED, hosts_format("the profile %s exists already, for another cluster", name), NULL,
			   hosts_format("Choose another name with --profile. If that cluster is gone, run "
					"\"moldau profile delete %s\".",
					name));
}

static const char *find_clients_ca(const struct directory *d)
{
	if (fs_exists(directory_file(d, DIRECTORY_CLIENTS_CA)))
		return directory_absolute_file(d, DIRECTORY_CLIENTS_CA);
	return directory_absolute_file(d, HOSTS_CA);
}

static void set_property(json_t *profile, const char *name, const char *value)
{
	if (json_object_set_new(profile, name, json_string(value)) != 0)
		hosts_fail(CLI_FAILED, "a profile can hold only UTF-8", name, "Use a directory with another name.");
}

static json_t *create_profile(const struct directory *d)
{
	struct properties properties = hosts_read_settings(directory_file(d, DIRECTORY_ADMIN));
	json_t *profile = json_object();

	for (uint32_t i = 0; i < properties.n; i++)
		set_property(profile, properties.v[i].name, properties.v[i].value);
	set_property(profile, HOSTS_CLUSTER_ID, d->inventory->id);
	return profile;
}

/* The login of an existing profile stays, since its owner may have changed the password or use another user. */
static void update_profile(const struct directory *d, bool has_properties)
{
	const struct inventory *inventory = d->inventory;
	json_t *file = read_profiles();
	json_t *profiles = json_object_get(file, "profiles");

	if (has_properties && !json_object_get(profiles, inventory->profile))
		json_object_set_new(profiles, inventory->profile, create_profile(d));
	json_t *profile = json_object_get(profiles, inventory->profile);
	const char *id = json_string_value(json_object_get(profile, HOSTS_CLUSTER_ID));

	if (!id || strcmp(id, inventory->id) != 0) {
		hosts_warn("the profile %s is missing or belongs to another cluster, and stays so", inventory->profile);
		json_decref(file);
		return;
	}
	set_property(profile, "bootstrap.servers", host_settings_brokers(inventory));
	set_property(profile, "ssl.truststore.location", find_clients_ca(d));
	set_property(profile, QUORUM_NODES, host_settings_quorum_nodes(inventory));
	set_property(profile, QUORUM_IDENTITY, directory_absolute_file(d, DIRECTORY_OPERATOR));
	set_property(profile, QUORUM_CA, directory_absolute_file(d, HOSTS_CA));
	if (!profile_file_write(file))
		exit(CLI_FAILED);
	json_decref(file);
}

void administrator_update(const struct directory *d)
{
	const char *path = directory_file(d, DIRECTORY_ADMIN);
	/* The operator may keep the password elsewhere. */
	bool has_properties = fs_exists(path);

	if (has_properties) {
		(void)hosts_read_settings(path);
		const char *text = hosts_read(path);

		text = hosts_adopt(properties_edit_set(text, "ssl.truststore.location", find_clients_ca(d)));
		text = hosts_adopt(properties_edit_set(text, "bootstrap.servers", host_settings_brokers(d->inventory)));
		hosts_write(path, text);
	}
	update_profile(d, has_properties);
}
