/* test_advertised.c - the values of custom.advertised.listeners. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "control/advertised.h"

#define ID "{broker_id}"
#define VALID "CLIENT://b-" ID ".a.test:9000+" ID " , CLIENT_IAM_PUBLIC://10.0.0.1:65475+" ID

Test(advertised, a_wrong_value_is_refused_with_its_fault)
{
	static const char *const cases[][2] = {
		{ "", "is not LISTENER://" },
		{ VALID ",", "is not LISTENER://" },
		{ "CLIENT://a:-1+" ID, "is not LISTENER://" },
		{ "REPLICATION://a:1+" ID, "names none of" },
		{ "CLIENT://a:9000", "must end with" },
		{ "CLIENT://a:65476+" ID, "too high" },
		{ "CLIENT://a:99999999999999999999+" ID, "too high" },
		{ "CLIENT://:1+" ID, "no valid host" },
		{ "CLIENT://a b:1+" ID, "no valid host" },
		{ "CLIENT://{zone}.a:1+" ID, "no valid host" },
		{ VALID ",CLIENT://c:1+" ID, "second time" },
		{ "CLIENT://a:100+" ID ",CLIENT_IAM://A:159+" ID, "same host and port" },
		{ "CLIENT://a" ID ":100+" ID ",CLIENT_IAM://a" ID ":100+" ID, "same host and port" },
	};
	char why[CONTROL_WHY_BYTES];

	cr_assert(advertised_check_value(VALID, why));
	cr_assert(advertised_check_value("CLIENT://a:100+" ID ",CLIENT_IAM://a:160+" ID, why));
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
		cr_assert(!advertised_check_value(cases[i][0], why) && strstr(why, cases[i][1]), "%s", cases[i][0]);
}

/* The address becomes part of a broker's settings, so nothing else may get into it. */
Test(advertised, whatever_is_accepted_gives_a_host_and_a_port)
{
	struct cluster cluster = { 0 };
	struct node broker = { .cluster = &cluster, .kind = NODE_BROKER, .id = CLUSTER_BROKERS_MAX };
	char why[CONTROL_WHY_BYTES], address[CLUSTER_ADDRESS_BYTES];
	unsigned seed = 1;
	int accepted = 0;

	for (int round = 0; round < 20000; round++) {
		char value[] = VALID;

		for (int changes = 1 + rand_r(&seed) % 3; changes > 0; changes--)
			value[rand_r(&seed) % (sizeof value - 1)] = (char)(1 + rand_r(&seed) % 127);
		if (!advertised_check_value(value, why))
			continue;
		accepted++;
		cluster.record = json_pack("{s:{s:{s:s}}}", "spec", "serverProperties", ADVERTISED_SETTING, value);
		advertised_address(&broker, LISTENER_PLAINTEXT, address);
		char *colon = strchr(address, ':'), *end;
		long port = strtol(colon + 1, &end, 10);

		*colon = 0;
		cr_assert(advertised_is_host(address) && *end == 0 && port > 0 && port <= UINT16_MAX, "%s", value);
		json_decref(cluster.record);
	}
	cr_assert_gt(accepted, 100);
}
