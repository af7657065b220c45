/*
 * main_alone.c - see main_alone.h.
 *
 *   reading the folder -> asking the other members, who must not answer -> node_force_alone()
 */
#include "quorum/main_alone.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "os/clock_os.h"
#include "os/log_os.h"
#include "os/loop_os.h"
#include "os/net/net_os.h"
#include "os/priv_os.h"
#include "quorum/node/node_in.h"

#define PATIENCE_US 2000000u		/* for an answer of another member */

struct alone;

struct other {
	struct alone *a;
	const struct node_member *m;
	bool lives;
};

struct alone {
	struct node_force force;	/* first member */
	struct node *n;
	struct loop *loop;
	struct loop_timer patience;
	struct node_role role;
	struct other other[NODE_MEMBERS_MAX];
	uint32_t asked;			/* and not answered yet; 0: what comes now is too late */
	int err;
	char why[160];
};

static void end(struct alone *a, int err, const char *why)
{
	a->err = err;
	snprintf(a->why, sizeof a->why, "%s", why);
	a->loop->calls->stop(a->loop, 0);
}

/* ---- do the others live? ---- */

static void on_connect(void *user, struct net_conn *c, int err)
{
	struct other *o = user;

	(void)c;
	if (o->a->asked == 0)
		return;
	o->lives = err == OK;
	if (--o->a->asked == 0 || o->lives)
		end(o->a, OK, "");
}

static void on_close(void *user, struct net_conn *c, int err)
{
	(void)user;
	(void)c;
	(void)err;
}

static void on_patience(struct loop_timer *t)
{
	struct alone *a = t->user;

	a->asked = 0;
	end(a, OK, "");
}

static int ask_others(struct alone *a, struct loop_os *os_loop, struct net *net, char *why, size_t cap)
{
	static const struct net_events events = { .on_connect = on_connect, .on_close = on_close };
	struct net_conn *c;

	for (uint32_t i = 0; i < a->role.nmembers; i++) {
		struct other *o = &a->other[i];

		*o = (struct other){ a, &a->role.members[i], false };
		if (!o->m->self && o->m->address[0] &&
		    net->calls->connect(net, o->m->address, &events, o, 64, &c) == OK)
			a->asked++;
	}
	a->patience = (struct loop_timer){ .fire = on_patience, .user = a };
	a->loop->calls->timer_set(a->loop, &a->patience, PATIENCE_US);
	if (a->asked > 0)
		loop_os_run(os_loop);
	a->loop->calls->timer_stop(a->loop, &a->patience);
	for (uint32_t i = 0; i < a->role.nmembers; i++)
		if (a->other[i].lives) {
			snprintf(why, cap, "node %u responds at %s: while other members run, there would be two "
				 "quorums. Stop it, or if a majority is running, let this node join them",
				 a->other[i].m->id, a->other[i].m->address);
			return E_EXIST;
		}
	return OK;
}

/* ---- the entries ---- */

static void on_written(struct node_force *force, int err, const char *what)
{
	char line[160];

	snprintf(line, sizeof line, "%s: %s", what, err_text(err));
	end((struct alone *)force, err, line);
}

static int write_entries(struct alone *a, struct loop_os *os_loop)
{
	a->force.done = on_written;
	node_force_alone(a->n, &a->force);
	loop_os_run(os_loop);
	return a->err;
}

/* ---- the whole ---- */

static void on_log(void *user, const char *msg, const char *detail)
{
	(void)user;
	log_os("quorum", LOG_OS_INFO, msg, detail, NULL);
}

static void say(const struct alone *a, bool only_check)
{
	const struct node *n = a->n;
	const char *sep = " Empty the data directories of the other nodes (";

	printf("node %u %s:\n  last zxid     %lld\n  last entry    %llu of term %llu\n", n->conf.id,
	       only_check ? "could become the only member, with" : "is the only member of its quorum now, with",
	       (long long)n->next_zxid - 1, (unsigned long long)n->raft.last,
	       (unsigned long long)raft_term_of(&n->raft, n->raft.last));
	if (n->raft.recovering)
		printf("  lost          its log was damaged; entries that only other nodes stored are discarded\n");
	if (only_check) {
		printf("Compare with the other surviving nodes. The most up-to-date node is the one whose last entry "
		       "has\nthe highest term or, if the terms are equal, the highest index.\n");
		return;
	}
	printf("Start it as before.");
	for (uint32_t i = 0; i < a->role.nmembers; i++)
		if (!a->role.members[i].self) {
			printf("%s%u", sep, a->role.members[i].id);
			sep = ", ";
		}
	puts(a->role.nmembers == 1 ? "" :
	     ") before you start them; they then join this node.\nIf a node's --voters does not "
	     "list this node, start it with --join and this node's peer address instead.");
}

static int check(const struct alone *a, char *why, size_t cap)
{
	const struct node_role *r = &a->role;
	bool member = false;

	for (uint32_t i = 0; i < r->nmembers; i++)
		member |= r->members[i].self;
	if (!member) {
		snprintf(why, cap, "%s contains no quorum member's data", a->n->conf.dir);
		return E_NOENT;
	}
	if (!node_has_space(a->n)) {
		snprintf(why, cap, "%s: the disk is full", a->n->conf.dir);
		return E_NOSPC;
	}
	return OK;
}

int main_alone(struct loop_os *os_loop, struct disk *d, const struct node_config *conf, bool only_check, char *why,
	       size_t cap)
{
	static struct alone a;
	struct node_config one = *conf;
	struct net *net = net_os_new(os_loop, 1 << 20);
	char path[RLOG_PATH_MAX];
	int file;

	snprintf(path, sizeof path, "%s/meta", conf->dir);
	int err = d->calls->open(d, path, DISK_RDONLY, &file);		/* opening a node would make one */

	if (err == E_NOENT)
		snprintf(why, cap, "%s contains no quorum member's data", conf->dir);
	else if (err)
		snprintf(why, cap, "%s: %s", path, err_text(err));
	if (err)
		return err;
	d->calls->close(d, file);
	err = priv_become_owner(path, why, cap);	/* the folder itself may be root's, as a volume is */
	if (err)
		return err;
	a = (struct alone){ .loop = loop_os_port(os_loop) };
	one.on_log = on_log;
	one.parting = true;
	/* WHY with a net: it is then noted that a damaged log lacks entries; after -n this node may still go back to
	 * the others. */
	err = node_open(d, net, a.loop, clock_os(), &one, &a.n, why, cap);
	if (err)
		return err;
	node_role(a.n, &a.role);
	err = check(&a, why, cap);
	if (!err)
		err = ask_others(&a, os_loop, net, why, cap);
	if (!err && !only_check) {
		err = write_entries(&a, os_loop);
		if (err)
			snprintf(why, cap, "%s: %s", conf->dir, a.why);
	}
	if (!err)
		say(&a, only_check);
	node_close(a.n);
	return err;
}
