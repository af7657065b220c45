/* problems.c - what is wrong with a channel, for stateInfo and for `moldau health`; see channels.h. */
#include <stdio.h>
#include <string.h>

#include "base/strings.h"
#include "base/utf8.h"
#include "control/channels/status.h"
#include "control/launcher/launcher.h"
#include "control/monitor.h"
#include "control/notices.h"

#define DOWN_MS 5000			/* a restart that is faster is no problem */
#define CRASH_LOOP_FAILURES 3
#define MESSAGE_SHOWN_BYTES 216
#define REWORD_MS 10000			/* each notice is a change of the cluster's metadata */

static bool describe(struct channel_problem *ret, const char *code, const char *message, const char *hint)
{
	notices_copy_printable(ret->code, sizeof ret->code, code);
	for (char *c = ret->code; *c; c++)
		if (*c >= 'a' && *c <= 'z')
			*c = (char)(*c - 'a' + 'A');
	notices_copy_printable(ret->message, sizeof ret->message, message);
	notices_copy_printable(ret->hint, sizeof ret->hint, hint);
	return true;
}

static bool describe_process(const struct managed_channel *channel, const char *code, const char *what,
			     struct channel_problem *ret)
{
	struct launcher *launcher = channel->control->launcher;
	char message[CONTROL_WHY_BYTES], log[CONTROL_WHY_BYTES], hint[CONTROL_WHY_BYTES];

	launcher->channel_calls->describe_log(launcher, channel, log);
	snprintf(message, sizeof message, "its process %.490s", what);
	snprintf(hint, sizeof hint, "The control plane keeps trying. See %.400s.", log);
	return describe(ret, code, message, hint);
}

static bool find_process_problem(const struct managed_channel *channel, struct channel_problem *ret)
{
	uint64_t down_ms = (uint64_t)DOWN_MS * channel->control->launcher->timeout_factor;
	bool is_late = control_now_ms() - channel->run_ms >= down_ms;
	char what[CONTROL_WHY_BYTES];

	if (channel->needs_operator)
		return describe(ret, "CANNOT_START", channel->obstacle, "");
	if (!channel->process.run[0] && is_late && !channel->is_prepared)
		return describe(ret, "CANNOT_START", channel->obstacle, "");
	if (!channel->process.run[0] && (is_late || channel->failures >= CRASH_LOOP_FAILURES))
		return describe_process(channel, "PROCESS_DOWN", channel->exit[0] ? channel->exit : "does not run",
					ret);
	if (channel->process.run[0] && channel_status_is_stale(channel))
		return describe_process(channel, "PROCESS_UNRESPONSIVE", "does not report its status", ret);
	if (channel->failures < CRASH_LOOP_FAILURES)
		return false;
	snprintf(what, sizeof what, "has failed %d times in a row; the last one %.400s", channel->failures,
		 channel->exit);
	return describe_process(channel, "PROCESS_FAILING", what, ret);
}

static bool describe_suspension(const struct managed_channel *channel, struct channel_problem *ret)
{
	char hint[sizeof ret->hint];

	snprintf(hint, sizeof hint, "Run `moldau channels resume %.256s` before retention removes undelivered records.",
		 channel->name);
	return describe(ret, "SUSPENDED_BY_OPERATOR", "an operator has suspended it", hint);
}

bool channels_find_problem(const struct managed_channel *channel, struct channel_problem *ret)
{
	const json_t *reported = json_array_get(record_get(channel->status, "problems"), 0);

	if (channels_is_in_state(channel, "FAILED"))
		return describe(ret, channel_get_failure_code(channel->record),
				channel_get_failure_message(channel->record),
				"Delete the channel, and create it again when the cause is removed.");
	if (channels_is_in_state(channel, "DELETING"))
		return false;
	if (channels_is_suspended_by_operator(channel) && channels_is_in_state(channel, "UPDATING"))
		return false;
	/* Retention goes on, so a channel that is forgotten in this state would miss records. */
	if (channels_is_suspended_by_operator(channel))
		return describe_suspension(channel, ret);
	if (find_process_problem(channel, ret))
		return true;
	if (!reported)
		return false;
	return describe(ret, record_text(reported, "code"), record_text(reported, "message"),
			record_text(reported, "hint"));
}

/* Right after the start of the control plane, a channel without a known problem may still have one. */
static bool is_observed(const struct managed_channel *channel)
{
	return channel->status || channels_has_ended(channel);
}

/* Health has room only for the beginning of a long message. `moldau channels describe` shows all of it. */
static void write_detail(const struct managed_channel *channel, const char *message, char ret[PROBLEM_DETAIL_BYTES])
{
	char shown[MESSAGE_SHOWN_BYTES + 1];
	const char *ellipsis = "";

	shown[utf8_copy_valid(str_of(message), MESSAGE_SHOWN_BYTES, shown)] = '\0';
	if (strlen(message) > MESSAGE_SHOWN_BYTES) {
		char *last_space = strrchr(shown, ' ');

		if (last_space)
			*last_space = '\0';
		ellipsis = " ...";
	}
	snprintf(ret, PROBLEM_DETAIL_BYTES, "%.64s is %.9s: %s%s", channel->name, channel_get_state(channel->record),
		 shown, ellipsis);
}

void channels_report_problems(struct cluster *cluster)
{
	const struct meta *meta = monitor_metadata(cluster);
	struct channel_problem problem;
	char detail[PROBLEM_DETAIL_BYTES] = "", others[32] = "";
	bool is_known = true;
	int n = 0;

	if (!meta || !cluster_is_in_state(cluster, "ACTIVE"))
		return;
	for (const struct managed_channel *channel = cluster->control->channels.all; channel; channel = channel->next) {
		if (!channels_belongs_to(channel, cluster->arn))
			continue;
		if (!channels_find_problem(channel, &problem))
			is_known &= is_observed(channel);
		else if (n++ == 0)
			write_detail(channel, problem.message, detail);
	}
	bool has_notice = meta_conf_get(meta, "brokers", STR(META_LAUNCHER), META_LAUNCHER_CHANNELS) != NULL;

	if (n == 0 && !is_known)
		return;
	if (n > 0 && has_notice && control_now_ms() - cluster->channel_notice_ms < REWORD_MS)
		return;
	if (n > 1)
		snprintf(others, sizeof others, " (and %d more)", n - 1);
	snprintf(detail + strlen(detail), sizeof detail - strlen(detail), "%s", others);
	if (notices_set(cluster, meta, META_LAUNCHER, META_LAUNCHER_CHANNELS, n > 0 ? detail : NULL))
		cluster->channel_notice_ms = control_now_ms();
}
