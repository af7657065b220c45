/* test_groups_large.c - the groups process: long requests, and short ones for long answers. */
#include "tests/unit/groups_env.h"
#include "tests/unit/soon.h"

/* The request fits, its answer does not: the client's connection is closed, and nothing else happens. */
Test(groups_large, an_answer_without_room)
{
	enum { TOPICS = 1000000, MORE = 600000 };
	struct gw w;
	struct offset_commit_request m;
	struct offset_commit_request_offset_commit_request_partition *v;

	up(&w, "0");
	topic(&w, PART_REPLICATED);
	v = mem_alloc(MORE * sizeof *v);
	wire_init(&wire_offset_commit_request, &m);
	m.group_id = STR("grp");
	m.topics = mem_alloc(TOPICS * sizeof *m.topics);
	m.topics_n = TOPICS;
	for (int i = 0; i < MORE; i++)
		v[i].commit_timestamp = -1;
	for (int i = 0; i < TOPICS; i++) {
		m.topics[i].partitions = v;
		m.topics[i].partitions_n = i ? 1 : MORE;
	}
	ask(&w, KAFKA_OFFSET_COMMIT, 8, &m);
	cr_assert_eq(w.peer->out.len, 13);
	cr_expect_eq(w.peer->out.p[12], FORWARD_CLOSE);
	w.peer->out.len = 0;
	commit(&w, 7, -1, STR(""));
	cr_expect_eq(committed(&w), 0);
	mem_free(m.topics);
	mem_free(v);
	down(&w);
}

/* A million names to delete, of which two thousand are different, and as many states to list by. */
Test(groups_large, long_lists_take_no_time, .init = soon)
{
	enum { N = 1000000, GROUPS = 2000 };
	struct gw w;
	struct list_groups_request lq;
	struct list_groups_response la;
	struct delete_groups_request dq;
	struct delete_groups_response da;
	struct str *name;
	static char text[GROUPS][8];

	up(&w, "0");
	topic(&w, PART_REPLICATED);
	name = mem_alloc(N * sizeof *name);
	for (int i = 0; i < N; i++) {
		snprintf(text[i % GROUPS], sizeof *text, "g%d", i % GROUPS);
		name[i] = str_of(text[i < GROUPS ? i : GROUPS - 1]);
	}
	for (int i = 0; i < GROUPS; i++) {
		commit_of(&w, name[i], 7, -1, STR(""));
		cr_assert_eq(committed(&w), 0);
	}
	wire_init(&wire_list_groups_request, &lq);
	lq.states_filter = name;
	lq.states_filter_n = N;
	ask(&w, KAFKA_LIST_GROUPS, 5, &lq);
	cr_assert(answer(&w, KAFKA_LIST_GROUPS, 5, &la));
	cr_expect_eq(la.groups_n, 0);
	wire_init(&wire_delete_groups_request, &dq);
	dq.groups_names = name;
	dq.groups_names_n = N;
	ask(&w, KAFKA_DELETE_GROUPS, 2, &dq);
	cr_assert(answer(&w, KAFKA_DELETE_GROUPS, 2, &da));
	cr_expect_eq(da.results_n, GROUPS);
	cr_expect_eq(da.results[GROUPS - 1].error_code, 0);
	mem_free(name);
	down(&w);
}

/* "grp" with one member of so much metadata, which it keeps. */
static void large_group(struct gw *w, int32_t bytes)
{
	struct join_group_request m;
	struct join_group_request_join_group_request_protocol p = { STR("range"), { mem_alloc((size_t)bytes), bytes } };
	struct join_group_response a;
	struct sync_group_request y;
	struct sync_group_response ya;

	wire_init(&wire_join_group_request, &m);
	m.group_id = STR("grp");
	m.session_timeout_ms = 600000;
	m.rebalance_timeout_ms = 20000;
	m.protocol_type = STR("consumer");
	m.protocols = &p;
	m.protocols_n = 1;
	ask(w, KAFKA_JOIN_GROUP, 3, &m);
	sleep_ms(w, 100);
	cr_assert(answer(w, KAFKA_JOIN_GROUP, 3, &a));
	wire_init(&wire_sync_group_request, &y);
	y.group_id = STR("grp");
	y.generation_id = 1;
	y.member_id = a.member_id;
	ask(w, KAFKA_SYNC_GROUP, 3, &y);
	cr_assert(answer(w, KAFKA_SYNC_GROUP, 3, &ya));
	cr_assert_eq(ya.error_code, 0);
	mem_free((void *)(uintptr_t)p.metadata.p);
}

static struct net_piece unsent[100];
static int n_unsent;

static void send_later(struct net_conn *c, const struct net_piece *v, int n)
{
	struct net_piece p = *v;

	cr_assert(n == 1 && n_unsent < 100);
	unsent[n_unsent++] = p;
	p.release = NULL;
	we_send(c, &p, 1);
	c->out.len = 0;
}

/* A short request for a group, named often, by as many connections as there are, and nobody reads the answers. */
Test(groups_large, long_answers_wait_for_each_other)
{
	enum { BYTES = 900000, NAMES = 100 };
	struct gw w;
	struct net_calls calls = we_net_calls;
	struct str name[NAMES];
	struct describe_groups_request m;
	struct describe_groups_response a;
	int answers = 0;

	up(&w, "0");
	w.e.net.calls = &calls;
	topic(&w, PART_REPLICATED);
	large_group(&w, BYTES);
	for (int i = 0; i < NAMES; i++)
		name[i] = STR("grp");
	wire_init(&wire_describe_groups_request, &m);
	m.groups = name;
	m.groups_n = NAMES;
	calls.send = send_later;
	for (int i = 0; i < 60; i++) {
		ask(&w, KAFKA_DESCRIBE_GROUPS, 5, &m);
		cr_assert_eq(n_unsent, i + 1);
		answers += unsent[i].mem[12] == FORWARD_ANSWER_WITHOUT_ERRORS;
		cr_assert_lt(unsent[i].len, 2 * BYTES);
	}
	cr_expect(answers > 30 && answers < 40, "%d", answers);
	while (n_unsent > 0) {
		n_unsent--;
		unsent[n_unsent].release(unsent[n_unsent].release_ctx);
	}
	calls.send = we_send;
	ask(&w, KAFKA_DESCRIBE_GROUPS, 5, &m);
	cr_assert(answer(&w, KAFKA_DESCRIBE_GROUPS, 5, &a));
	cr_expect_eq(a.groups_n, 1);
	cr_expect_eq(a.groups[0].members[0].member_metadata.len, BYTES);
	down(&w);
}

/* The worker lists a client's refusals only from responses that are not marked. */
Test(groups_large, a_long_answer_is_marked_only_if_it_has_no_error)
{
	struct gw w;
	struct str names[] = { STR("grp"), STR("unknown") };
	struct describe_groups_request m;
	struct describe_groups_response a;

	up(&w, "0");
	topic(&w, PART_REPLICATED);
	large_group(&w, 100000);
	wire_init(&wire_describe_groups_request, &m);
	m.groups = names;
	for (m.groups_n = 1; m.groups_n <= 2; m.groups_n++) {
		ask(&w, KAFKA_DESCRIBE_GROUPS, 6, &m);
		cr_assert_gt(w.peer->out.len, 100000);
		cr_expect_eq(w.peer->out.p[12], m.groups_n == 1 ? FORWARD_ANSWER_WITHOUT_ERRORS : FORWARD_ANSWER);
		cr_assert(answer(&w, KAFKA_DESCRIBE_GROUPS, 6, &a));
	}
	cr_expect_eq(a.groups[1].error_code, KAFKA_GROUP_ID_NOT_FOUND);
	down(&w);
}

/* All offsets of a group, asked for a thousand times in one request. */
Test(groups_large, a_group_that_is_named_often_is_fetched_once)
{
	enum { N = 1000 };
	struct gw w;
	struct offset_fetch_request m;
	struct offset_fetch_request_offset_fetch_request_group *g;
	struct offset_fetch_response a;

	up(&w, "0");
	g = mem_alloc(N * sizeof *g);
	topic(&w, PART_REPLICATED);
	commit(&w, 7, -1, STR(""));
	cr_assert_eq(committed(&w), 0);
	wire_init(&wire_offset_fetch_request, &m);
	for (int i = 0; i < N; i++) {
		wire_init(&wire_offset_fetch_request_offset_fetch_request_group, &g[i]);
		g[i].group_id = STR("grp");
		g[i].topics_n = i == 5 ? 0 : -1;
	}
	m.groups = g;
	m.groups_n = N;
	ask(&w, KAFKA_OFFSET_FETCH, 8, &m);
	cr_assert(answer(&w, KAFKA_OFFSET_FETCH, 8, &a));
	cr_expect_eq(a.groups_n, 2);
	cr_expect_eq(a.groups[0].topics[0].partitions[0].committed_offset, 7);
	cr_expect_eq(a.groups[1].topics_n, 0);
	mem_free(g);
	down(&w);
}
