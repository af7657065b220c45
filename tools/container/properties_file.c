/* properties_file.c - see properties_file.h. */
#include "properties_file.h"

#include <ctype.h>
#include <errno.h>
#include <fts.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/conf.h"
#include "base/mem.h"
#include "base/properties.h"
#include "base/strings.h"
#include "os/disk/file_os.h"
#include "volume.h"

#define OPTION "kafka-properties"
#define FILE_NAME "server.properties"
#define IMAGES_OWN_FILE "/usr/share/moldau/" FILE_NAME
#define SETTING_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-"
#define SETTING_BYTES_MAX 150
#define SEARCH_DEPTH 4		/* directories below a mount, which may be a whole project on a slow file share */
#define VARIABLE_BYTES (3 * SETTING_BYTES_MAX + sizeof "KAFKA_CFG_")

/* The images of Apache Kafka and Bitnami read these files. */
static const struct {
	const char *path;
	bool overrides;		/* the variables, as in that image */
} mounted_files[] = {
	{ "/mnt/shared/config/server.properties", false },
	{ "/opt/bitnami/kafka/config/server.properties", false },
	{ "/bitnami/kafka/config/server.properties", true },
};

/* Kafka's images have their file at these paths. Here they are read only by a start script that names them. */
static const char *const kafkas_files[] = {
	"/etc/kafka/kafka.properties",
	"/etc/kafka/" FILE_NAME,
	"/etc/kafka/kraft/" FILE_NAME,
	"/opt/kafka/config/" FILE_NAME,
	"/opt/kafka/config/kraft/" FILE_NAME,
	"/kafka/config/" FILE_NAME,
	"/opt/bitnami/kafka/config/kraft/" FILE_NAME,
};

struct unread_search {
	const struct cli *c;
	bool reads_a_file;
	bool is_refused;
};

static void spell_variable(const char *prefix, const char *setting, char ret[VARIABLE_BYTES])
{
	char *end = stpcpy(ret, prefix);

	for (const char *p = setting; *p; p++) {
		if (*p == '.')
			end = stpcpy(end, "_");
		else if (*p == '_')
			end = stpcpy(end, "__");
		else if (*p == '-')
			end = stpcpy(end, "___");
		else
			*end++ = (char)toupper((unsigned char)*p);
	}
	*end = 0;
}

/* The variable that decides a setting: one that is set and would override the usual name, or else the usual name. */
static void choose_variable(const char *setting, char ret[VARIABLE_BYTES])
{
	spell_variable("KAFKA_CFG_", setting, ret);
	if (cli_variable(ret))
		return;
	spell_variable(strcmp(setting, "cluster.id") == 0 ? "" : "KAFKA_", setting, ret);
}

static bool is_given(const char *setting)
{
	char variable[VARIABLE_BYTES];

	choose_variable(setting, variable);
	return cli_variable(variable) != NULL;
}

/* A variable's value is read with the escapes of a properties file, which the file's parser has already removed. */
static void export_setting(const char *setting, const char *value)
{
	char variable[VARIABLE_BYTES];
	struct buf escaped;

	buf_init(&escaped, SIZE_MAX / 2);
	for (const char *p = value; *p; p++) {
		if (*p == '\\')
			buf_put_str(&escaped, STR("\\\\"));
		else if (*p == '\n')
			buf_put_str(&escaped, STR("\\n"));
		else if (*p == '\r')
			buf_put_str(&escaped, STR("\\r"));
		else
			buf_u8(&escaped, (uint8_t)*p);
	}
	buf_u8(&escaped, 0);
	choose_variable(setting, variable);
	must(setenv(variable, (const char *)escaped.p, 1) == 0);
	buf_release(&escaped);
}

static bool is_setting_name(const char *name)
{
	size_t len = strlen(name);

	return len > 0 && len <= SETTING_BYTES_MAX && strspn(name, SETTING_CHARACTERS) == len;
}

static bool read_settings(const char *path, struct properties *ret)
{
	char why[CONF_ERR_BYTES];

	if (file_read_properties(ret, path, why, sizeof why) != OK) {
		cli_error("cannot read Kafka's properties file", why,
			  "Correct the file, and make it and its directory readable for the container's user.");
		return false;
	}
	/* The name stays out of the message: it may be part of a password whose line lacks a backslash. */
	for (uint32_t i = 0; i < ret->n; i++) {
		if (is_setting_name(ret->v[i].name))
			continue;
		snprintf(why, sizeof why, "%.200s, line %u", path, (unsigned)ret->v[i].line);
		cli_error("a line of Kafka's properties file is not a setting", why,
			  "Write NAME=VALUE, and end a line with a backslash if its value continues.");
		return false;
	}
	return true;
}

/* Kafka listens on port 9092 if a file names no listener. The images' variables would use the advertised ports. */
static void default_listeners(const struct properties *settings)
{
	if (properties_find(settings, "advertised.listeners") && !is_given("listeners"))
		export_setting("listeners", "PLAINTEXT://:9092");
}

static bool export_file(const char *path, bool overrides)
{
	struct properties settings = { 0 };
	bool ok = read_settings(path, &settings);

	for (uint32_t i = 0; ok && i < settings.n; i++)
		if (overrides || !is_given(settings.v[i].name))
			export_setting(settings.v[i].name, settings.v[i].value);
	if (ok && settings.n > 0) {
		default_listeners(&settings);
		printable_line(stderr, "moldau: the settings of %s apply as KAFKA_ variables", path);
	}
	properties_release(&settings);
	return ok;
}

/* Behind a directory that this user cannot search, a file may exist too, and it may have security settings. */
static bool may_exist(const char *path)
{
	return access(path, F_OK) == 0 || errno == EACCES;
}

bool container_properties_export(const struct cli *c)
{
	const char *path;

	if (!cli_has(c, "kafka-variables")) {
		if (cli_has(c, OPTION))
			cli_error("--" OPTION " needs --kafka-variables", NULL,
				  "Add that option. In a container, remove MOLDAU_KAFKA_VARIABLES=false.");
		return !cli_has(c, OPTION);
	}
	for (size_t i = 0; i < sizeof mounted_files / sizeof *mounted_files; i++)
		if (may_exist(mounted_files[i].path) && !export_file(mounted_files[i].path, mounted_files[i].overrides))
			return false;
	for (int i = 0; (path = cli_values(c, OPTION, i)) != NULL; i++)
		if (!export_file(path, true))
			return false;
	return true;
}

/* ---- files that are not read ---- */

/* One that cannot be read may have some. */
static bool has_settings(const char *path)
{
	struct properties settings = { 0 };
	char unused[CONF_ERR_BYTES];

	if (access(path, F_OK) != 0)
		return false;
	bool found = file_read_properties(&settings, path, unused, sizeof unused) != OK || settings.n > 0;

	properties_release(&settings);
	return found;
}

/* One that cannot be read may. */
static bool asks_for_security(const char *path)
{
	struct properties settings = { 0 };
	char unused[CONF_ERR_BYTES];
	bool found = file_read_properties(&settings, path, unused, sizeof unused) != OK;

	for (uint32_t i = 0; i < settings.n; i++) {
		const struct property *setting = &settings.v[i];
		bool is_secured = strstr(setting->value, "SSL") || strstr(setting->value, "SASL");

		found |= strstr(setting->name, "ssl.") || strstr(setting->name, "sasl.");
		found |= strstr(setting->name, "authorizer.") != NULL;
		found |= is_secured && strstr(setting->name, "listeners");
	}
	properties_release(&settings);
	return found;
}

static bool is_images_own(const char *path)
{
	char *text = file_read_text(path, NULL), *original = file_read_text(IMAGES_OWN_FILE, NULL);
	bool is_same = text && original && strcmp(text, original) == 0;

	mem_free(text);
	mem_free(original);
	return is_same;
}

static bool is_same_file(const char *path, const char *other)
{
	struct stat a, b;

	return stat(path, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static bool is_read(const struct cli *c, const char *path)
{
	const char *given;

	for (size_t i = 0; i < sizeof mounted_files / sizeof *mounted_files; i++)
		if (is_same_file(path, mounted_files[i].path))
			return true;
	for (int i = 0; (given = cli_values(c, OPTION, i)) != NULL; i++)
		if (is_same_file(path, given))
			return true;
	return false;
}

/* A start script may have made the file that is read from this one, so that is no reason to stop. */
static void report_if_unread(struct unread_search *search, const char *path, bool is_meant_for_broker)
{
	if (search->is_refused || !has_settings(path) || is_images_own(path) || is_read(search->c, path))
		return;
	if (search->reads_a_file || (!is_meant_for_broker && !asks_for_security(path))) {
		printable_line(stderr, "moldau: %s is not read", path);
		return;
	}
	cli_error("the broker would ignore this file of settings", path,
		  "Mount it at /mnt/shared/config/" FILE_NAME ", where it supplies the settings that the variables "
		  "lack. If it is not for this broker, keep it out of the container.");
	search->is_refused = true;
}

static bool is_brokers_file_name(const char *name)
{
	return strcmp(name, FILE_NAME) == 0 || strcmp(name, "broker.properties") == 0;
}

static void search_directory(struct unread_search *search, const char *dir, int depth)
{
	char *roots[] = { (char *)(uintptr_t)dir, NULL };
	FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
	struct stat status;

	if (!walk)
		return;
	for (FTSENT *entry; !search->is_refused && (entry = fts_read(walk)) != NULL;) {
		if (entry->fts_info == FTS_D) {
			if (entry->fts_level > depth || str_has_prefix(str_of(entry->fts_name), STR(DEFAULT_DATA_DIR)))
				fts_set(walk, entry, FTS_SKIP);
		} else if (is_brokers_file_name(entry->fts_name)) {
			if (stat(entry->fts_path, &status) == 0 && S_ISREG(status.st_mode))
				report_if_unread(search, entry->fts_path, false);
		}
	}
	fts_close(walk);
}

static bool belongs_to_kernel(const char *path)
{
	return file_path_below(path, "/proc") || file_path_below(path, "/sys") || file_path_below(path, "/dev");
}

static void on_mount(void *ctx, const struct file_mount *mount)
{
	if (is_brokers_file_name(basename(mount->point)))
		report_if_unread(ctx, mount->point, true);
	else if (strcmp(mount->point, "/") == 0)
		search_directory(ctx, mount->point, 0);
	else if (!belongs_to_kernel(mount->point))
		search_directory(ctx, mount->point, SEARCH_DEPTH);
}

bool container_properties_check_unread(const struct cli *c)
{
	const char *first = cli_values(c, OPTION, 0);
	struct unread_search search = { .c = c, .reads_a_file = first && has_settings(first) };

	if (!cli_has(c, "container"))
		return true;
	for (size_t i = 0; i < sizeof mounted_files / sizeof *mounted_files; i++)
		search.reads_a_file |= has_settings(mounted_files[i].path);
	for (size_t i = 0; i < sizeof kafkas_files / sizeof *kafkas_files; i++)
		report_if_unread(&search, kafkas_files[i], true);
	file_each_mount("/proc/self/mountinfo", on_mount, &search);
	return !search.is_refused;
}
