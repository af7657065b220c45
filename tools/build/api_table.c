/* api_table.c - prints the part of docs/internals/kafka-apis.md that follows from wire/kafka_api.h. */
#include <stdio.h>

#include "wire/kafka_api.h"
#include "wire/kafka_release.h"

static void print_row(const struct kafka_api *api)
{
	int release = KAFKA_RELEASE_OLDEST;

	while (release < KAFKA_RELEASE_LATEST && kafka_release_max_version(release, api->key) < api->min)
		release++;
	printf("| %d | %s | %d", api->key, api->name, api->min);
	if (api->max > api->min)
		printf("-%d", api->max);
	printf(" | %d.%d |\n", release / 10, release % 10);
}

static void print_not_served(void)
{
	const char *separator = "";
	int column = printf("\nNot served:");

	for (uint32_t key = 0; key < kafka_apis_n; key++) {
		const struct kafka_api *api = &kafka_apis[key];

		if (api->served_by != API_NONE || api->max < api->min)
			continue;
		column += printf("%s", separator);
		if (column > 100)
			column = printf("\n%s", api->name);
		else
			column += printf(" %s", api->name);
		separator = ",";
	}
	printf(".\n");
}

int main(void)
{
	printf("| Key | API | Versions | Advertised from `kafka.version` |\n|---|---|---|---|\n");
	for (uint32_t key = 0; key < kafka_apis_n; key++)
		if (kafka_apis[key].served_by != API_NONE)
			print_row(&kafka_apis[key]);
	print_not_served();
	return fflush(stdout) != 0;
}
