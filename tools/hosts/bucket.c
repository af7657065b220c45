/* bucket.c - see bucket.h. */
#include "bucket.h"

#include <string.h>
#include <unistd.h>

#include "administrator.h"
#include "base/conf.h"
#include "base/properties_edit.h"
#include "base/strings.h"
#include "credentials_csv.h"
#include "os/disk/fs_os.h"
#include "os/run_os.h"
#include "store/s3_response.h"
#include "store/settings.h"

#define BACKUP_KEY_BYTES 32
#define STORE_CONF "store.conf"
#define BUCKET_SETTING "rsm.config.storage.s3.bucket.name"
#define ENDPOINT_SETTING "rsm.config.storage.s3.endpoint.url"
#define REGION_SETTING "rsm.config.storage.s3.region"
#define CREDENTIALS_SETTING "rsm.config.storage.aws.credentials.file"
#define KEY_SETTING "backup.secrets.key.file"
#define PREFIX_SETTING "rsm.config.key.prefix"

static const struct {
	const char *option, *setting;
} options[] = {
	{ "bucket", BUCKET_SETTING },
	{ "bucket-endpoint", ENDPOINT_SETTING },
	{ "bucket-region", REGION_SETTING },
	{ "bucket-credentials", CREDENTIALS_SETTING },
};

#define OPTIONS_N (sizeof options / sizeof *options)

static bool has_options(const struct cli *c)
{
	for (size_t i = 0; i < OPTIONS_N; i++)
		if (cli_has(c, options[i].option))
			return true;
	return false;
}

static const char *format_credentials(const struct s3_credentials *credentials)
{
	const char *text = hosts_format("aws_access_key_id=%s\naws_secret_access_key=%s\n", credentials->key_id,
					credentials->secret);

	if (!credentials->session_token[0])
		return text;
	return hosts_format("%saws_session_token=%s\n", text, credentials->session_token);
}

/* Only the keys that the brokers use: the file may have those of other accounts too. */
static const char *read_credentials_option(const struct cli *c)
{
	const char *path = cli_value(c, "bucket-credentials", "");
	struct s3_credentials credentials;
	const char *why = s3_parse_credentials_file(str_of(credentials_csv_convert(hosts_read(path))), &credentials);

	if (why)
		hosts_fail(CLI_USAGE, "this file contains no credentials", hosts_format("%s: %s", path, why),
			   "Give the CSV file of AWS's console, or the lines aws_access_key_id=... and "
			   "aws_secret_access_key=...");
	return format_credentials(&credentials);
}

void bucket_check_options(const struct cli *c)
{
	struct store_settings settings;
	char why[CONF_ERR_BYTES];

	if (!has_options(c))
		return;
	if (!cli_has(c, "bucket") || !cli_has(c, "bucket-endpoint") || !cli_has(c, "bucket-credentials"))
		hosts_fail(CLI_USAGE, "--bucket, --bucket-endpoint and --bucket-credentials must be given together",
			   NULL, NULL);
	(void)read_credentials_option(c);
	struct conf *conf = conf_open();
	int err = conf_set(conf, STR("remote.log.storage.system.enable"), STR("true"), why);

	for (size_t i = 0; err == OK && i < OPTIONS_N; i++)
		if (cli_has(c, options[i].option))
			err = conf_set(conf, str_of(options[i].setting), str_of(cli_value(c, options[i].option, "")),
				       why);
	if (err != OK || store_settings_read(conf, &settings, why) != OK)
		hosts_fail(CLI_USAGE, "the bucket options are invalid", why, NULL);
	conf_free(conf);
}

static struct properties read_first_host(const struct directory *d)
{
	return hosts_read_settings(directory_host_file(d, &d->inventory->hosts[0], HOSTS_BROKER_CONF));
}

/* Brokers that looked into another bucket would find neither their tiered records nor their backup. */
static void refuse_other_store(const struct directory *d, const struct properties *present)
{
	const char *bucket = hosts_setting(present, BUCKET_SETTING);
	bool has_other_bucket = bucket && strcmp(bucket, cli_value(d->cli, "bucket", "")) != 0;

	if (has_other_bucket || hosts_setting(present, "rsm.config.storage.root"))
		hosts_fail(CLI_FAILED, "the cluster already uses another bucket", bucket,
			   "If nothing is stored there yet, change it with --set " BUCKET_SETTING "=NAME.");
}

static void add_heading(const struct directory *d)
{
	for (int i = 0; i < d->inventory->n; i++) {
		const char *path = directory_host_file(d, &d->inventory->hosts[i], HOSTS_BROKER_CONF);

		hosts_write(path,
			    hosts_format("%s\n# The bucket has the backups, and the older records of tiered topics.\n",
					 hosts_read(path)));
	}
}

static void set_unless_present(const struct directory *d, const struct properties *present, const char *name,
			       const char *default_value)
{
	const char *value = hosts_setting(present, name);

	directory_set_on_brokers(d, name, value ? value : default_value);
}

static void distribute(const struct directory *d, const char *name, const char *text)
{
	hosts_write(directory_file(d, name), text);
	for (int i = 0; i < d->inventory->n; i++)
		hosts_write(directory_host_file(d, &d->inventory->hosts[i], name), text);
}

bool bucket_is_configured(const char *file)
{
	struct properties settings = hosts_read_settings(file);

	return hosts_setting(&settings, BUCKET_SETTING) != NULL;
}

const char *bucket_digest_access(const char *file)
{
	struct properties settings = hosts_read_settings(file);
	const char *digest = "";

	for (uint32_t i = 0; i < settings.n; i++) {
		const char *name = settings.v[i].name, *value = settings.v[i].value;

		if (!str_has_prefix(str_of(name), STR("rsm.config.")))
			continue;
		if (strstr(name, ".file") && fs_exists(value))
			value = hosts_hash_bytes(hosts_read_bytes(value));
		digest = hosts_hash(hosts_format("%s %s=%s", digest, name, value));
	}
	return digest;
}

const char *bucket_try(const char *file)
{
	const char *const arguments[] = { "tier", "check", "--config", file, NULL };
	const char *output, *errors;

	if (hosts_run_moldau(arguments, RUN_INHERIT, &output, &errors) == CLI_OK)
		return NULL;
	return hosts_format("%s%s", output, errors);
}

static const char *try_credentials(const struct directory *d, const char *credentials)
{
	const char *key_file = directory_absolute_file(d, "." BUCKET_CREDENTIALS),
		   *file = directory_file(d, "." STORE_CONF);
	const char *text = hosts_read(directory_file(d, STORE_CONF));

	for (size_t i = 0; i < OPTIONS_N; i++) {
		const char *value = cli_value(d->cli, options[i].option, NULL);

		if (value)
			text = hosts_adopt(properties_edit_set(text, options[i].setting, value));
	}
	hosts_write(key_file, credentials);
	hosts_write(file, hosts_adopt(properties_edit_set(text, CREDENTIALS_SETTING, key_file)));
	const char *failure = bucket_try(file);

	(void)unlink(key_file);
	(void)unlink(file);
	return failure;
}

/* If both keys fail, this machine may have no route to the bucket. Each host tries the new key too. */
static void take_credentials_option(const struct directory *d)
{
	const char *present = hosts_read_if_exists(directory_host_file(d, &d->inventory->hosts[0], BUCKET_CREDENTIALS));
	const char *wanted = read_credentials_option(d->cli), *failure = NULL;

	bucket_write_store_settings(d);
	if (present && strcmp(present, wanted) != 0 && fs_exists(directory_file(d, STORE_CONF)))
		failure = try_credentials(d, wanted);
	if (failure && !bucket_try(directory_file(d, STORE_CONF))) {
		hosts_show_lines(failure);
		hosts_fail(CLI_FAILED, "the bucket works with the current key, but not with the new one",
			   "Nothing was changed.",
			   "Check the new key and its permissions, and run this command again.");
	}
	distribute(d, BUCKET_CREDENTIALS, wanted);
}

/* A new key could not decrypt the users of the backups that exist. */
static const char *find_or_make_key(const struct directory *d)
{
	const char *key = hosts_read_if_exists(directory_host_file(d, &d->inventory->hosts[0], BUCKET_BACKUP_KEY));

	if (!key)
		key = hosts_read_if_exists(directory_file(d, BUCKET_BACKUP_KEY));
	if (!key)
		key = hosts_format("%s\n", administrator_make_secret(BACKUP_KEY_BYTES));
	return key;
}

void bucket_apply_options(const struct directory *d)
{
	const struct cli *c = d->cli;

	if (!has_options(c))
		return;
	struct properties present = read_first_host(d);

	refuse_other_store(d, &present);
	take_credentials_option(d);
	if (!hosts_setting(&present, BUCKET_SETTING))
		add_heading(d);
	directory_set_on_brokers(d, "remote.log.storage.system.enable", "true");
	directory_set_on_brokers(d, BUCKET_SETTING, cli_value(c, "bucket", ""));
	directory_set_on_brokers(d, ENDPOINT_SETTING, cli_value(c, "bucket-endpoint", ""));
	if (cli_has(c, "bucket-region"))
		directory_set_on_brokers(d, REGION_SETTING, cli_value(c, "bucket-region", ""));
	directory_set_on_brokers(d, CREDENTIALS_SETTING, HOSTS_ETC "/" BUCKET_CREDENTIALS);
	/* A bucket that was configured by hand keeps its prefix, also an empty one: its objects are below that. */
	if (!hosts_setting(&present, BUCKET_SETTING))
		set_unless_present(d, &present, PREFIX_SETTING, hosts_format("%s/", d->inventory->name));
	set_unless_present(d, &present, "backup.interval.ms", "60000");
	if (hosts_setting(&present, "backup.secrets.key"))
		return;
	distribute(d, BUCKET_BACKUP_KEY, find_or_make_key(d));
	set_unless_present(d, &present, KEY_SETTING, HOSTS_ETC "/" BUCKET_BACKUP_KEY);
}

static bool is_store_setting(const char *name)
{
	return strncmp(name, "rsm.config.", strlen("rsm.config.")) == 0 ||
	       strncmp(name, "backup.secrets.key", strlen("backup.secrets.key")) == 0;
}

void bucket_write_store_settings(const struct directory *d)
{
	const struct inventory_host *first = &d->inventory->hosts[0];
	struct properties settings = read_first_host(d);
	const char *text =
		"# The cluster's store, for the --config of moldau restore, backup and tier. Do not edit it:\n"
		"# \"moldau hosts\" writes it again from the first host's " HOSTS_BROKER_CONF ".\n";

	if (!hosts_setting(&settings, "remote.log.storage.system.enable"))
		return;
	for (uint32_t i = 0; i < settings.n; i++) {
		struct str file = str_of(settings.v[i].value);
		const char *value = settings.v[i].value;

		if (!is_store_setting(settings.v[i].name))
			continue;
		if (str_skip_prefix(&file, HOSTS_ETC "/"))
			value = directory_absolute_file(d, hosts_format("host-%d/%s", first->node, file.p));
		text = hosts_adopt(properties_edit_set(text, settings.v[i].name, value));
	}
	hosts_write(directory_file(d, STORE_CONF), text);
}

static void drop_other_profiles(const char *path)
{
	const char *text = hosts_read_if_exists(path);
	struct s3_credentials credentials;

	if (text && strchr(text, '[') && !s3_parse_credentials_file(str_of(text), &credentials))
		hosts_write(path, format_credentials(&credentials));
}

void bucket_drop_other_profiles(const struct directory *d)
{
	struct directory copy = *d;

	/* The directory itself, and then the former files that `pull` has kept. */
	for (int number = 1; fs_exists(copy.path); number++) {
		drop_other_profiles(directory_file(&copy, BUCKET_CREDENTIALS));
		for (int node = 1; node <= d->inventory->last_node && node <= INVENTORY_HOSTS_MAX; node++)
			drop_other_profiles(hosts_format("%s/host-%d/" BUCKET_CREDENTIALS, copy.path, node));
		copy.path = hosts_format("%s/before-pull-%d", d->path, number);
	}
}

void bucket_take_secrets(const struct directory *d, const char *files)
{
	static const char *const names[] = { BUCKET_CREDENTIALS, BUCKET_BACKUP_KEY };

	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		if (fs_exists(hosts_path(files, names[i])))
			distribute(d, names[i], hosts_read(hosts_path(files, names[i])));
}

/* ---- new secrets ---- */

static bool uses_file(const struct directory *d, const char *setting, const char *name)
{
	struct properties settings = read_first_host(d);

	return str_is(str_of(hosts_setting(&settings, setting)), hosts_path(HOSTS_ETC, name));
}

void bucket_replace_credentials(const struct directory *d)
{
	if (!cli_has(d->cli, "bucket-credentials"))
		return;
	if (!uses_file(d, CREDENTIALS_SETTING, BUCKET_CREDENTIALS))
		hosts_fail(CLI_USAGE, "the brokers have no bucket credentials for --bucket-credentials to replace",
			   NULL, NULL);
	take_credentials_option(d);
}

void bucket_replace_backup_key(const struct directory *d)
{
	const char *kept = directory_file(d, BUCKET_BACKUP_KEY ".1");

	if (!uses_file(d, KEY_SETTING, BUCKET_BACKUP_KEY))
		return;
	for (int number = 2; fs_exists(kept); number++)
		kept = directory_file(d, hosts_format(BUCKET_BACKUP_KEY ".%d", number));
	hosts_write(kept, find_or_make_key(d));
	distribute(d, BUCKET_BACKUP_KEY, hosts_format("%s\n", administrator_make_secret(BACKUP_KEY_BYTES)));
	hosts_say(d->cli,
		  "The backups get a new key. Keep %s: you need it to restore the users from earlier restore points.",
		  kept);
}

void bucket_report_rotation(const struct directory *d)
{
	struct properties settings = read_first_host(d);

	if (cli_has(d->cli, "bucket-credentials"))
		hosts_say(d->cli, "  Delete the bucket's old access key at your storage provider.");
	else if (hosts_setting(&settings, BUCKET_SETTING))
		hosts_say(d->cli, "  Replace the bucket's access key, which is still the old one.");
	if (hosts_setting(&settings, "backup.secrets.key"))
		hosts_say(d->cli, "  Replace backup.secrets.key, which is still the old one.");
}
