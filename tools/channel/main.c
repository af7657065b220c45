/* main.c - moldau-channel: one channel from a file of settings. man/moldau-channel.8 */
#include <getopt.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "channel/channel.h"
#include "channel/decoder/decoder.h"
#include "channel/remote/remote.h"
#include "client/kafka_cluster.h"
#include "config.h"
#include "os/clock_os.h"
#include "os/crypto/crypto_os.h"
#include "os/disk/file_os.h"
#include "os/log_os.h"
#include "os/proc_os.h"
#include "tools/channel/kafka_source.h"
#include "tools/channel/status_server.h"

#define ROLE "channel"
#define STOP_SECONDS 9			/* for the last commit; what is not committed is read again */
#define GROUP_PREFIX RESTORE_MARK_GROUP_PREFIX
#define START_LOGIN "start.sasl."
#define SINK_LOGIN "sink.sasl."
#define CONTROL_LOGIN "start.control.sasl."

static const char usage[] = "usage: moldau-channel [--check] [--pid-file FILE] [--log-output OUTPUT] FILE\n"
			    "Copies a topic to S3 or to an Iceberg table. \"man moldau-channel\" has the settings.\n";

struct options {
	const char *file, *pid_file, *log_output;
	bool only_checks;
};

static volatile sig_atomic_t stop_signal, is_log_rotated;
static char **arguments;		/* for the restart on SIGHUP */
static const char *pid_file;

/* ---- the host ---- */

static bool is_stopping(struct channel_host *host)
{
	(void)host;
	return stop_signal != 0;
}

static void sleep_ms(struct channel_host *host, uint32_t ms)
{
	if (!is_stopping(host))
		(void)nanosleep(&(struct timespec){ ms / 1000, (long)(ms % 1000) * 1000000 }, NULL);
}

static void draw_random(struct channel_host *host, void *ret, size_t bytes)
{
	(void)host;
	crypto_os()->random(ret, bytes);
}

static void write_log(struct channel_host *host, const char *message, const char *detail, const char *hint)
{
	(void)host;
	if (is_log_rotated) {
		is_log_rotated = false;
		(void)log_os_reopen();
	}
	log_os(ROLE, hint ? LOG_OS_WARN : LOG_OS_INFO, message, detail, hint);
}

static void report_status(struct channel_host *host, json_t *status)
{
	(void)host;
	status_server_put(status);
}

/* ---- signals ---- */

/* Also from a signal handler. A channel has no state of its own, so to start again is to read its settings again. */
static void __attribute__((noreturn)) end_process(void)
{
	if (stop_signal == SIGHUP) {
		(void)alarm(0);
		proc_hold_signals(true);
		(void)execvp(arguments[0], arguments);
		_exit(1);
	}
	if (pid_file)
		(void)unlink(pid_file);
	_exit(0);
}

static void on_stop(int signo)
{
	if (stop_signal == 0)
		(void)alarm(STOP_SECONDS);
	if (stop_signal == 0 || stop_signal == SIGHUP)
		stop_signal = signo;
}

static void on_rotation(int signo)
{
	(void)signo;
	is_log_rotated = true;
}

static void on_alarm(int signo)
{
	(void)signo;
	end_process();
}

static void handle_signals(void)
{
	static const int stopping[] = { SIGTERM, SIGINT, SIGHUP };
	sigset_t none;

	for (size_t i = 0; i < sizeof stopping / sizeof *stopping; i++)
		(void)sigaction(stopping[i], &(struct sigaction){ .sa_handler = on_stop, .sa_flags = SA_RESTART },
				NULL);
	(void)sigaction(SIGALRM, &(struct sigaction){ .sa_handler = on_alarm }, NULL);
	(void)sigaction(SIGUSR1, &(struct sigaction){ .sa_handler = on_rotation, .sa_flags = SA_RESTART }, NULL);
	(void)signal(SIGPIPE, SIG_IGN);
	sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
}

/* ---- settings ---- */

static void __attribute__((noreturn)) refuse(const char *file, const char *why)
{
	printable_line(stderr, "moldau-channel: %s: %s", file, why);
	exit(CLI_USAGE);
}

static struct options read_options(int argc, char **argv)
{
	static const struct option long_options[] = {
		{ "check", no_argument, NULL, 'n' },
		{ "pid-file", required_argument, NULL, 'p' },
		{ "log-output", required_argument, NULL, 'l' },
		{ "help", no_argument, NULL, 'h' },
		{ "version", no_argument, NULL, 'V' },
		{ 0 },
	};
	struct options options = { 0 };
	int letter;

	while ((letter = getopt_long(argc, argv, "c:nh", long_options, NULL)) != -1) {
		switch (letter) {
		case 'c':
			options.file = optarg;
			break;
		case 'n':
			options.only_checks = true;
			break;
		case 'p':
			options.pid_file = optarg;
			break;
		case 'l':
			options.log_output = optarg;
			break;
		case 'h':
			exit(fputs(usage, stdout) < 0);
		case 'V':
			exit(puts("moldau-channel " PACKAGE_VERSION) < 0);
		default:
			(void)fputs(usage, stderr);
			exit(CLI_USAGE);
		}
	}
	if (argc - optind != (options.file ? 0 : 1)) {
		(void)fputs(usage, stderr);
		exit(CLI_USAGE);
	}
	if (!options.file)
		options.file = argv[optind];
	return options;
}

static bool is_own_setting(const char *name)
{
	static const char *const names[] = {
		"group.id",
		"status.listener",
		"status.file",
		"log.output",
		"log.level",
		START_LOGIN "username",
		START_LOGIN "password",
		SINK_LOGIN "username",
		SINK_LOGIN "password",
		CONTROL_LOGIN "username",
		CONTROL_LOGIN "password",
	};

	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return channel_knows_setting(name) || remote_knows_setting(name) || decoder_knows_setting(name);
}

/* A managed channel's login is for one topic and one group, so it has others for the group at which it starts. */
static void replace_login(const struct properties *properties, const char *prefix, const char *part,
			  struct client_config *config)
{
	char given[64], replaced[64];

	(void)snprintf(given, sizeof given, "%s%s", prefix, part);
	(void)snprintf(replaced, sizeof replaced, "sasl.%s", part);
	const char *value = channel_get_setting(properties, given, NULL);

	if (value)
		properties_set(&config->properties, replaced, strlen(replaced), value);
}

/* A misspelt setting, such as that of the schema, would otherwise fill a table with the wrong columns. */
static void read_client_settings(const char *file, const struct properties *properties, const char *login,
				 struct client_config *ret)
{
	char why[CHANNEL_WHY_BYTES];
	struct str invalid;

	for (uint32_t i = 0; i < properties->n; i++) {
		const struct property *property = &properties->v[i];

		if (is_own_setting(property->name))
			continue;
		if (!client_config_knows_property(property)) {
			/* The line is not quoted, since it may be the rest of a secret. */
			(void)snprintf(why, sizeof why, "line %u has an unknown setting; see \"man moldau-channel\"",
				       property->line);
			refuse(file, why);
		}
		properties_set(&ret->properties, property->name, strlen(property->name), property->value);
	}
	if (login) {
		replace_login(properties, login, "username", ret);
		replace_login(properties, login, "password", ret);
	}
	client_config_apply(ret);
	if (!ret->bootstrap || !kafka_bootstrap_check(str_of(ret->bootstrap), &invalid))
		refuse(file, "bootstrap.servers: it must be HOST:PORT, or a comma-separated list of them");
}

static void open_start_ports(const char *file, const struct properties *properties,
			     const struct channel_settings *settings, struct channel_ports *ports)
{
	static struct client_config group_client, control_client, sink_client;

	read_client_settings(file, properties, START_LOGIN, &group_client);
	read_client_settings(file, properties, CONTROL_LOGIN, &control_client);
	read_client_settings(file, properties, SINK_LOGIN, &sink_client);
	ports->sink_group = kafka_source_new(&sink_client, settings->topic, "");
	ports->other_groups = kafka_source_new(&group_client, settings->topic, "");
	ports->control_topic = kafka_source_new(&control_client, settings->control_topic, "");
}

static void open_ports(const char *file, const struct properties *properties, const struct channel_settings *settings,
		       struct channel_ports *ports)
{
	static struct client_config client, registry_client;
	static char group[sizeof GROUP_PREFIX + CHANNEL_NAME_MAX];
	char why[CHANNEL_WHY_BYTES];

	read_client_settings(file, properties, NULL, &client);
	(void)snprintf(group, sizeof group, GROUP_PREFIX "%s", settings->name);
	ports->source = kafka_source_new(&client, settings->topic, channel_get_setting(properties, "group.id", group));
	if (settings->start == START_AT_GROUP || settings->is_iceberg)
		open_start_ports(file, properties, settings, ports);
	read_client_settings(file, properties, NULL, &registry_client);
	registry_client.client_id = "moldau";	/* brokers advertise their own requests only to this id */
	struct registry_tunnel *own_registry = kafka_source_open_registry(&registry_client);

	ports->buckets = buckets_open(properties, why);
	if (!ports->buckets)
		refuse(file, why);
	if (settings->is_iceberg && !(ports->catalog = catalog_open(properties, ports->buckets, why)))
		refuse(file, why);
	if (settings->converter == CONVERTER_SCHEMA && !(ports->decoder = decoder_open(properties, own_registry, why)))
		refuse(file, why);
	if (settings->key_converter == KEYS_AS_BYTES)
		return;
	ports->key_decoder = decoder_open_keys(properties, own_registry,
					       settings->key_converter == KEYS_IF_REGISTERED, why);
	if (!ports->key_decoder)
		refuse(file, why);
}

static bool start_daemon(const struct options *options, const struct properties *properties)
{
	const char *output = channel_get_setting(properties, "log.output", "stderr");
	char why[CHANNEL_WHY_BYTES];

	if (options->log_output)
		output = options->log_output;
	log_os_least(channel_get_setting(properties, "log.level", "info"));
	if (log_os_open(output) != OK) {
		log_os(ROLE, LOG_OS_ERROR, "the log cannot be opened", output, "Correct log.output.");
		return false;
	}
	if (!status_server_start(channel_get_setting(properties, "status.listener", NULL),
				 channel_get_setting(properties, "status.file", NULL), why)) {
		log_os(ROLE, LOG_OS_ERROR, "the channel cannot start", why, NULL);
		return false;
	}
	if (proc_write_pid(options->pid_file) != OK) {
		log_os(ROLE, LOG_OS_ERROR, "the pid file cannot be written", options->pid_file, NULL);
		return false;
	}
	pid_file = options->pid_file;
	proc_notify("READY=1");
	return true;
}

int main(int argc, char **argv)
{
	static struct channel_host host = { sleep_ms, is_stopping, draw_random, write_log, report_status };
	static struct properties properties;
	static struct channel_settings settings;
	static struct channel_ports ports;
	char why[CHANNEL_WHY_BYTES];

	arguments = argv;
	handle_signals();
	struct options options = read_options(argc, argv);

	if (file_read_properties(&properties, options.file, why, sizeof why) != OK) {
		printable_line(stderr, "moldau-channel: %s", why);
		return CLI_USAGE;
	}
	properties_trim(&properties);
	if (!channel_settings_read(&properties, &settings, why))
		refuse(options.file, why);
	ports = (struct channel_ports){ .host = &host, .clock = clock_os() };
	open_ports(options.file, &properties, &settings, &ports);
	if (options.only_checks)
		return CLI_OK;
	if (!start_daemon(&options, &properties))
		return CLI_FAILED;
	log_os(ROLE, LOG_OS_INFO, "the channel starts", settings.name, NULL);
	channel_run(&settings, &ports);
	decoder_free(ports.decoder);
	decoder_free(ports.key_decoder);
	log_os(ROLE, LOG_OS_INFO, "the channel has stopped", settings.name, NULL);
	end_process();
}
