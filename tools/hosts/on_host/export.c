/* export.c - `moldau hosts export`; see export.h. It changes nothing on the host. */
#include "export.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tools/hosts/administrator.h"
#include "tools/hosts/archive.h"
#include "base/properties_edit.h"
#include "base/strings.h"
#include "config.h"
#include "full_stop.h"
#include "host_files.h"
#include "meta/level.h"
#include "os/disk/fs_os.h"
#include "tools/hosts/quorum_link.h"
#include "tools/hosts/verbs.h"
#include "volume.h"

#define STAGING HOSTS_ETC "/.export"
#define QUORUM_TIMEOUT_MS 5000

static void remove_staging(void)
{
	(void)fs_remove_tree(STAGING);
}

static void copy_file(const char *name)
{
	const char *path = hosts_path(HOSTS_ETC, name);
	struct stat status;

	if (stat(path, &status) == 0 && S_ISREG(status.st_mode))
		hosts_write_bytes(hosts_path(STAGING, name), hosts_read_bytes(path));
}

/* HOSTS_ETC may also have the files of other programs, so only those go along that a setting names. */
static void copy_named_files(const char *settings_file)
{
	struct properties settings = hosts_read_settings(hosts_path(STAGING, settings_file));

	for (uint32_t i = 0; i < settings.n; i++)
		for (const char *p = settings.v[i].value; (p = strstr(p, HOSTS_ETC "/")) != NULL;) {
			p += strlen(HOSTS_ETC "/");
			const char *name = hosts_format("%.*s", (int)strspn(p, HOSTS_NAME_CHARACTERS), p);

			if (name[0] && name[0] != '.' && !fs_exists(hosts_path(STAGING, name)))
				copy_file(name);
		}
}

/* ---- a host that was set up by hand ---- */

static void set_staged(const char *file, const char *name, const char *value)
{
	const char *path = hosts_path(STAGING, file);

	hosts_write(path, hosts_adopt(properties_edit_set(hosts_read(path), name, value)));
}

/* The settings that name one of the quorum's files then name the file that `renew` and `rotate` replace. */
static void redirect_settings(const char *file, const struct quorum_access *access)
{
	struct properties settings = hosts_read_settings(hosts_path(STAGING, file));

	for (uint32_t i = 0; i < settings.n; i++) {
		const char *name = settings.v[i].name;
		struct str value = str_of(hosts_setting(&settings, name));

		if (str_is(value, access->certificate) || str_is(value, access->key))
			set_staged(file, name, HOSTS_ETC "/" HOSTS_IDENTITY);
		else if (str_is(value, access->ca))
			set_staged(file, name, HOSTS_ETC "/" HOSTS_CA);
	}
}

static const char *join_identity(const char *key, const char *certificate)
{
	if (strcmp(key, certificate) == 0)
		return hosts_read(key);
	return hosts_format("%s\n%s", hosts_read(key), hosts_read(certificate));
}

/* The quorum node's certificate serves the broker too, while a broker's own would not let the node vote. */
static void convert_certificates(bool has_quorum_node)
{
	struct quorum_access access = quorum_access_of_broker(HOSTS_ETC);

	if (!access.certificate || !access.key || !access.ca)
		return;
	if (access.key_password)
		hosts_fail(CLI_FAILED, "the key for the quorum is encrypted", access.key,
			   "Decrypt it, remove quorum.tls.key.password, and try again.");
	redirect_settings(HOSTS_BROKER_CONF, &access);
	if (has_quorum_node) {
		struct properties settings = hosts_read_settings(STAGING "/" HOSTS_QUORUM_CONF);

		access.certificate = hosts_setting(&settings, "tls.certificate");
		access.key = hosts_setting(&settings, "tls.key");
		access.ca = hosts_setting(&settings, "tls.ca");
		if (!access.certificate || !access.key || !access.ca)
			hosts_fail(CLI_FAILED, HOSTS_QUORUM_CONF " lacks tls.certificate, tls.key or tls.ca", NULL,
				   NULL);
		redirect_settings(HOSTS_QUORUM_CONF, &access);
	}
	hosts_write(STAGING "/" HOSTS_IDENTITY, join_identity(access.key, access.certificate));
	hosts_write(STAGING "/" HOSTS_CA, hosts_read(access.ca));
}

static void require_setting(const char *file, const char *name, const char *example)
{
	struct properties settings = hosts_read_settings(hosts_path(HOSTS_ETC, file));

	if (!hosts_setting(&settings, name))
		hosts_fail(CLI_FAILED, hosts_format(HOSTS_ETC "/%s does not set %s", file, name),
			   "`moldau hosts` could not tell whether this host is ready.",
			   hosts_format("Set it to %s, and restart that daemon, on one host at a time.", example));
}

static void convert_host(bool has_quorum_node, json_t *facts)
{
	struct properties settings = hosts_read_settings(HOSTS_ETC "/" HOSTS_BROKER_CONF);
	struct properties meta =
		hosts_read_settings(hosts_path(hosts_setting(&settings, "log.dirs"), "meta.properties"));

	require_setting(HOSTS_BROKER_CONF, "metrics.listeners", "127.0.0.1:9404");
	if (has_quorum_node)
		require_setting(HOSTS_QUORUM_CONF, "metrics", "127.0.0.1:9405");
	convert_certificates(has_quorum_node);
	json_object_set_new(facts, "cluster_id", json_string(hosts_setting(&meta, "cluster.id")));
	json_object_set_new(facts, "settings_digest", json_string(local_host_digest_settings()));
}

/* ---- all hosts ---- */

static void ask_quorum(json_t *facts)
{
	struct quorum_access access = quorum_access_of_broker(HOSTS_ETC);
	struct quorum_link *link = quorum_link_open(&access, QUORUM_TIMEOUT_MS);
	const char *name = administrator_find_name(HOSTS_ETC);
	struct auth_user user;

	if (!link)
		return;
	const struct inventory *inventory = quorum_link_read_inventory(link);

	if (inventory)
		json_object_set_new(facts, "inventory", json_string(inventory_encode(inventory, 0)));
	if (name && quorum_link_read_user(link, name, &user))
		json_object_set_new(facts, "administrator", json_string(administrator_format_entry(&user)));
	quorum_link_close(link);
}

static void copy_files(const struct cli *c, json_t *facts)
{
	bool is_installed = fs_exists(HOSTS_ETC "/" HOSTS_MANIFEST);
	bool has_quorum_node = local_host_has_data(HOSTS_ETC, SERVICE_QUORUM);

	if (is_installed)
		has_quorum_node = local_host_read(c, HOSTS_ETC).self->has_quorum_node;
	copy_file(HOSTS_BROKER_CONF);
	if (has_quorum_node)
		copy_file(HOSTS_QUORUM_CONF);
	if (is_installed) {
		copy_file(HOSTS_MANIFEST);
		copy_file(HOSTS_IDENTITY);
		copy_file(HOSTS_CA);
	} else {
		convert_host(has_quorum_node, facts);
	}
	copy_named_files(HOSTS_BROKER_CONF);
	if (has_quorum_node)
		copy_named_files(HOSTS_QUORUM_CONF);
}

static void describe_state(const struct cli *c, json_t *facts)
{
	static const char *const records[] = { HOSTS_BROKER_CONF, HOSTS_QUORUM_CONF, "digests" };
	bool is_ready = service_pid(SERVICE_BROKER) > 0;
	bool has_new_programs = service_has_new_program(SERVICE_QUORUM) || service_has_new_program(SERVICE_BROKER);

	if (is_ready && fs_exists(HOSTS_ETC "/" HOSTS_MANIFEST)) {
		struct local_host host = local_host_read(c, HOSTS_ETC);

		is_ready = local_host_is_ready(&host);
	}
	json_object_set_new(facts, "ready", json_boolean(is_ready));
	json_object_set_new(facts, "provisional", json_boolean(host_files_are_unproven()));
	json_object_set_new(facts, "new_programs", json_boolean(has_new_programs));
	json_object_set_new(facts, "awaits_restart", json_boolean(local_host_pending_settings(SERVICE_BROKER)));
	json_object_set_new(facts, "late_edits", json_string(local_host_late_edits(SERVICE_BROKER)));
	json_object_set_new(facts, "version", json_string(PACKAGE_VERSION));
	json_object_set_new(facts, "level", json_integer(META_LEVEL_NEWEST));
	json_object_set_new(facts, "too_old", json_string(full_stop_find_old_daemon()));
	for (size_t i = 0; i < sizeof records / sizeof *records; i++) {
		const char *text = hosts_read_if_exists(hosts_path(HOST_FILES_RECORD, records[i]));

		if (text)
			json_object_set_new(facts, records[i], json_string(text));
	}
}

static bool is_new_machine(void)
{
	if (fs_exists(HOSTS_ETC "/" HOSTS_MANIFEST))
		return false;
	if (!local_host_has_data(HOSTS_ETC, SERVICE_BROKER))
		return true;
	struct properties settings = hosts_read_settings(HOSTS_ETC "/" HOSTS_BROKER_CONF);

	/*
	 * A new machine with the old volume seems to have data, because the package's example settings name the same
	 * directory. Unlike a configured host's settings, they lack metrics.listeners.
	 */
	return !hosts_setting(&settings, "metrics.listeners") && volume_is_from_elsewhere(HOSTS_ETC);
}

int hosts_export(const struct cli *c)
{
	if (isatty(STDOUT_FILENO))
		hosts_fail(CLI_USAGE, "the standard output is a terminal, and would show this host's keys", NULL,
			   "`moldau hosts pull` runs this command for you.");
	if (geteuid() != 0)
		hosts_fail(CLI_FAILED, "this command reads the host's keys, and needs root", NULL, "Run it with sudo.");
	local_host_lock(c);
	if (is_new_machine())
		hosts_fail(CLI_FAILED, EXPORT_EMPTY " with " HOSTS_ETC "/" HOSTS_BROKER_CONF, NULL,
			   NULL);
	json_t *facts = json_pack("{s:i}", "format", EXPORT_FORMAT);

	remove_staging();
	hosts_make_directory(STAGING);
	(void)atexit(remove_staging);
	copy_files(c, facts);
	describe_state(c, facts);
	ask_quorum(facts);
	hosts_write(STAGING "/" EXPORT_FILE, hosts_dump_json(facts));
	struct bytes archive = archive_pack(STAGING, EXPORT_FILE);

	return fwrite(archive.p, 1, (size_t)archive.len, stdout) == (size_t)archive.len ? CLI_OK : CLI_FAILED;
}
