/*
 * net_os.h - the net port over sockets: frames, gather writes, sendfile, descriptors as attachments.
 *
 * Reading goes through one hot scratch buffer of the process; an idle connection owns no buffer. A
 * frame that does not fit the scratch is read into its own memory directly. The memory of all
 * connections together is bounded (frame_limit), and connections that make no progress end
 * (net_guard_os.c).
 * What is sent leaves at the end of the turn, one sendmsg a connection where possible.
 *
 * States of a connection: naming (its host is looked up, net_name_os.c) -> connecting -> shaking (TLS) -> open ->
 * closing (queue drains, nothing is read) -> dead (on_close runs in the next turn, then the memory is gone). A
 * handshake that failed: shaking -> refusing (what comes is thrown away, so that the reason arrives) -> dead.
 */
#ifndef OS_NET_OS_H
#define OS_NET_OS_H

#include "io/net.h"
#include "os/loop_os.h"

struct net *net_os_new(struct loop_os *loop, uint64_t frame_limit);
struct tls_os;
/* All connections over IP that this instance adopts or makes from now on go over TLS. What was refused, here or by the
 * other side, is logged as `role`, ten lines a second at most. */
void net_os_tls(struct net *n, struct tls_os *tls, const char *role);
/* The role under which refusals of connections with start_tls(), and waits for memory, are logged. */
void net_os_log_as(struct net *n, const char *role);
/* How long an unfinished frame may stand still, and a queue that its peer does not read; 30 s and 600 s are
 * the defaults. Whole seconds. */
void net_os_patience(struct net *n, uint64_t read_ms, uint64_t write_ms);
/* Connections that this instance makes do not end when the peer takes nothing for 10 s, as a throttling broker may. */
void net_os_wait_for_peers(struct net *n);
/* What waits in memory for clients to read may take so many bytes, and hardly more. Beyond a quarter of them answers of
 * more than a megabyte wait (answer_max()), and who reads little of what it was sent ends after some seconds. */
void net_os_unread_max(struct net *n, uint64_t bytes);
/* Each time that a connection has to wait for memory, this counter goes up. */
void net_os_count_waits(struct net *n, _Atomic uint64_t *counter);
/* Calls on_accept for each connection; the descriptor is the callee's. EPOLLEXCLUSIVE in effect. */
void net_os_accept(struct loop_os *loop, int listen_fd, void (*on_accept)(void *ctx, int fd), void *ctx);
/* A listening socket: "host:port" or "unix:/path" (an old socket file is replaced). < 0: an enum
 * err; ret_why gets words for the user. */
int net_os_listen(const char *address, char *ret_why, size_t cap);
/* New connections are refused from now on, although other processes have the socket too. */
void net_os_stop_listening(int listen_fd);
/* Where it listens; 0: on no port. */
uint16_t net_os_port(int fd);
/* The name by which others know this machine: the full one where hosts or DNS have it. May wait for DNS. */
void net_os_host_name(char *ret, size_t cap);

#endif
