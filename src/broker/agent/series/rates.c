/* rates.c - see rates.h. */
#include "broker/agent/series/rates.h"

#include "base/mem.h"

void rates_read_words(struct role_env *env, uint64_t ret[TALLY_END])
{
	memset(ret, 0, TALLY_END * sizeof *ret);
	for (unsigned proc = 0; proc < PROC_N; proc++) {
		_Atomic uint64_t *counters = bell_counters(env->bells, proc);

		if (atomic_load(&bell_life(env->bells, proc)->generation) == 0)	/* its pages stay untouched */
			continue;
		for (int i = 0; i < TALLY_END; i++)
			ret[i] += tally_get(counters, i);
	}
}

double rates_read_worker_idle_share(struct role_env *env, int worker)
{
	double busy = atomic_load(&bell_load(env->bells, (unsigned)worker)->busy_permille) / 1000.0;

	return busy < 1 ? 1 - busy : 0;
}

double rates_read_idle_share(struct role_env *env)
{
	double sum = 0;

	for (int i = 0; i < env->workers; i++)
		sum += rates_read_worker_idle_share(env, i);
	return sum / env->workers;
}

/* elapsed_us 0: the meter begins at this count. */
static void advance(struct meter *meter, uint64_t count, uint64_t elapsed_us)
{
	if (elapsed_us == 0)
		*meter = (struct meter){ .first = count, .last = count };
	else
		meter_tick(meter, count, elapsed_us);
}

static void advance_all(struct rates *rates, uint64_t elapsed_us)
{
	struct traffic_table table = bell_traffic(rates->env->bells);
	uint64_t words[TALLY_END];

	rates_read_words(rates->env, words);
	for (int i = 0; i < TALLY_END; i++)
		advance(&rates->words[i], words[i], elapsed_us);
	advance(&rates->idle, rates->idle.last + (uint64_t)(rates_read_idle_share(rates->env) * (double)elapsed_us),
		elapsed_us);
	for (uint32_t i = 0; i < table.n; i++) {
		uint64_t key = atomic_load(&table.cells[i].key);

		if (key == 0)
			continue;
		if (!rates->cells[i])
			rates->cells[i] = mem_alloc(sizeof *rates->cells[i]);
		if (rates->cells[i]->key != key)
			*rates->cells[i] = (struct cell_meters){ .key = key };
		for (int kind = 0; kind < TRAFFIC_KINDS_N; kind++)
			advance(&rates->cells[i]->meters[kind], atomic_load(&table.cells[i].counts[kind]), elapsed_us);
	}
}

static void on_tick(struct loop_timer *timer)
{
	struct rates *rates = timer->user;
	struct role_env *env = rates->env;
	uint64_t now_us = env->clock->mono_us(env->clock);

	advance_all(rates, now_us - rates->ticked_us);
	rates->ticked_us = now_us;
	env->loop->calls->timer_set(env->loop, timer, METER_TICK_US);
}

struct rates *rates_start(struct role_env *env)
{
	struct rates *rates = mem_alloc(sizeof *rates);

	rates->env = env;
	rates->timer = (struct loop_timer){ .fire = on_tick, .user = rates };
	rates->began_us = rates->ticked_us = env->clock->mono_us(env->clock);
	rates->cells = (struct cell_meters **)mem_alloc(bell_traffic(env->bells).n * sizeof *rates->cells);
	advance_all(rates, 0);
	env->loop->calls->timer_set(env->loop, &rates->timer, METER_TICK_US);
	return rates;
}
