/* run.c - the command line of the cluster simulator (docs/internals/simulator.md). */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/mutant.h"
#include "world.h"

#include "run_seed.h"

static const char usage[] =
	"usage: run [--seeds N] [--from SEED] [--trace] [--all] [--mutant NAME] [--want INVARIANTS]\n"
	"  --trace   print the faults, the daemons' logs and the changes of replicas\n"
	"  --all     fail unless every kind of event occurred\n"
	"  --mutant  switch a planted bug on\n"
	"  --want    succeed at the first seed that violates one of these invariants\n";

struct options {
	uint64_t seeds, from;
	bool all;
	const char *want;
};

static bool parse_options(int argc, char **argv, struct options *o)
{
	static const struct option names[] = {
		{ "seeds", required_argument, NULL, 'n' }, { "from", required_argument, NULL, 'f' },
		{ "mutant", required_argument, NULL, 'm' }, { "want", required_argument, NULL, 'w' },
		{ "trace", no_argument, NULL, 't' }, { "all", no_argument, NULL, 'a' }, { 0 },
	};

	for (int c; (c = getopt_long(argc, argv, "", names, NULL)) != -1;)
		switch (c) {
		case 'n':
			o->seeds = strtoull(optarg, NULL, 10);
			break;
		case 'f':
			o->from = strtoull(optarg, NULL, 10);
			break;
		case 'm':
			mutant_on = optarg;
			break;
		case 'w':
			o->want = optarg;
			break;
		case 't':
			tracing = true;
			break;
		case 'a':
			o->all = true;
			break;
		default:
			return false;
		}
	return optind == argc && o->seeds > 0;
}

/* True: every counter is above 0. */
static bool print_counters(const uint64_t *totals)
{
#define X(name, text) text,
	static const char *const texts[C_N] = { COUNTERS(X) };
#undef X
	bool all = true;

	for (int i = 0; i < C_N; i++) {
		printf("  %-34s%12llu%s", texts[i], (unsigned long long)totals[i], i % 2 || i == C_N - 1 ? "\n" : "  ");
		all &= totals[i] > 0 || i >= C_restored_backups;	/* those have seeds of their own */
	}
	return all;
}

int main(int argc, char **argv)
{
	struct result *r = mmap(NULL, sizeof *r, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	struct options o = { .seeds = 100, .from = 1 };
	uint64_t totals[C_N] = { 0 }, passed = 0, failed = 0;
	bool found = false;

	if (r == MAP_FAILED || !parse_options(argc, argv, &o)) {
		(void)fputs(usage, stderr);
		return 2;
	}
	if (tracing)
		(void)setvbuf(stdout, NULL, _IOLBF, 0);	/* keeps the last lines before a crash */
	for (uint64_t seed = o.from; seed < o.from + o.seeds && !found; seed++) {
		run_seed(seed, r);
		if (!r->invariant[0] && seed == o.from && !tracing) {
			uint64_t hash = r->hash;

			run_seed(seed, r);
			if (r->hash != hash)
				fail_result(r, "DETERMINISTIC", "the same seed gave another run");
		}
		for (int i = 0; i < C_N; i++)
			totals[i] += r->counters[i];
		passed += !r->invariant[0];
		if (!r->invariant[0])
			continue;
		failed++;
		found = o.want && strstr(o.want, r->invariant);
		if (!o.want || found)
			printf("seed %llu: %s violated: %s (replay: --from %llu --seeds 1 --trace)\n",
			       (unsigned long long)seed, r->invariant, r->detail, (unsigned long long)seed);
	}
	bool incomplete = !print_counters(totals) && o.all;

	if (incomplete)
		printf("a counter is 0: these seeds never reached that kind of event\n");
	printf("%llu passed, %llu failed\n", (unsigned long long)passed, (unsigned long long)failed);
	return o.want ? !found : failed > 0 || incomplete;
}
