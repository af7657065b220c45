/* restore_point.c - see restore_point.h. */
#include "tools/backup/restore_point.h"

#include <unistd.h>

#include "os/clock_os.h"
#include "tools/backup/session.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define WHAT "cannot take a restore point, so nothing was deleted"
#define WAIT_MS 60000			/* without --timeout */
#define QUIET_MS 2000
#define POLL_US 50000

static int64_t now_ms(void)
{
	return (int64_t)(clock_os()->mono_us(clock_os()) / 1000);
}

static int await_point(struct kc *k, const char *topic, int64_t limit_ms, int64_t *ret_point_ms)
{
	struct take_restore_point_request request = { .topic = str_of(topic) };
	bool has_told = false;

	for (int64_t began_ms = now_ms(); now_ms() - began_ms < limit_ms; usleep(POLL_US)) {
		struct kafka_route route = { .kind = KAFKA_ROUTE_ANY, .node = KAFKA_NO_NODE };
		struct take_restore_point_response response;
		int16_t code;
		int err = kc_route(k, &route, KC_RETRY, KAFKA_TAKE_RESTORE_POINT, 0, &request, &response, &code);

		if (err != OK)
			return kc_fail(k, WHAT, err);
		if (code != KAFKA_NONE)
			return kc_refused(WHAT, code, response.error_message);
		*ret_point_ms = response.point_ms;
		if (response.is_done)
			return CLI_OK;
		request.round = response.round;
		if (!has_told && now_ms() - began_ms >= QUIET_MS) {
			fprintf(stderr, "waiting for a restore point\n");
			has_told = true;
		}
	}
	cli_error(WHAT, "no restore point was completed in time",
		  "`moldau backup status` shows what the backup is waiting for. To delete the records anyway, add "
		  "--skip-restore-point.");
	return CLI_FAILED;
}

bool restore_point_is_offered(struct kc *k)
{
	return kc_version(k, KAFKA_TAKE_RESTORE_POINT, 0) >= 0;
}

int restore_point_take(struct kc *k, const struct cli *c, const char *topic)
{
	char time[BACKUP_TIME_BYTES];
	int64_t point_ms = 0;
	int status = await_point(k, topic, cli_has(c, "timeout") ? kc_timeout_ms(k) : WAIT_MS, &point_ms);

	if (point_ms > 0)
		fprintf(stderr, "The restore point of %s contains the records.\n", backup_time(point_ms, time));
	return status;
}
