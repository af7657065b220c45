/* run.c - the command line. */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/mutant.h"
#include "world.h"

#include "../csim/run_seed.h"

static const char usage[] =
	"usage: run [--seeds N] [--from SEED] [--trace] [--all] [--mutant NAME --want INVARIANTS]\n"
	"  --mutant  turn a planted bug on; with --want, succeed once a seed violates one of those invariants\n"
	"  --trace   print the faults, the calls, the control plane's log and the changes of processes\n"
	"  --all     fail unless every kind of event occurred\n";

struct options {
	uint64_t seeds, from;
	bool all;
	const char *want;
};

static bool parse_options(int argc, char **argv, struct options *o)
{
	static const struct option names[] = {
		{ "seeds", required_argument, NULL, 'n' },
		{ "from", required_argument, NULL, 'f' },
		{ "trace", no_argument, NULL, 't' },
		{ "all", no_argument, NULL, 'a' },
		{ "mutant", required_argument, NULL, 'm' },
		{ "want", required_argument, NULL, 'w' },
		{ 0 },
	};

	for (int c; (c = getopt_long(argc, argv, "", names, NULL)) != -1;) {
		if (c == '?')
			return false;
		o->seeds = c == 'n' ? strtoull(optarg, NULL, 10) : o->seeds;
		o->from = c == 'f' ? strtoull(optarg, NULL, 10) : o->from;
		o->want = c == 'w' ? optarg : o->want;
		mutant_on = c == 'm' ? optarg : mutant_on;
		o->all |= c == 'a';
		tracing |= c == 't';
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
		all &= totals[i] > 0;
	}
	return all;
}

int main(int argc, char **argv)
{
	struct result *r = mmap(NULL, sizeof *r, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	struct options o = { .seeds = 100, .from = 1 };
	unsigned long long failed = 0;
	uint64_t totals[C_N] = { 0 };

	if (r == MAP_FAILED || !parse_options(argc, argv, &o)) {
		(void)fputs(usage, stderr);
		return 2;
	}
	(void)setvbuf(stdout, NULL, _IOLBF, 0);
	for (unsigned long long seed = o.from; seed < o.from + o.seeds; seed++) {
		run_seed(seed, r);
		if (!r->invariant[0] && seed == o.from && !tracing) {
			uint64_t hash = r->hash;

			run_seed(seed, r);
			if (r->hash != hash)
				fail_result(r, "DETERMINISTIC", "the same seed gave another run");
		}
		for (int i = 0; i < C_N; i++)
			totals[i] += r->counters[i];
		failed += r->invariant[0] != 0;
		if (r->invariant[0])
			printf("seed %llu: %s violated: %s (replay: --from %llu --seeds 1 --trace)\n", seed,
			       r->invariant, r->detail, seed);
		if (r->invariant[0] && o.want && strstr(o.want, r->invariant))
			return 0;
	}
	bool incomplete = !print_counters(totals) && o.all;

	if (incomplete)
		printf("a counter is 0: these seeds never reached that kind of event\n");
	printf("%llu passed, %llu failed\n", o.seeds - failed, failed);
	return failed > 0 || incomplete || o.want;
}
