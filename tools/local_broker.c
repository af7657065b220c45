/* local_broker.c - see local_broker.h. */
#include "local_broker.h"

#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "auth/records.h"
#include "auth/settings.h"
#include "base/conf.h"
#include "base/strings.h"

#define OFFER_BYTES 512
#define RESPONSE_TIMEOUT_S 10
#define NO_USER ((uid_t)-1)

/* LOCAL-3 */
static socklen_t make_address(struct sockaddr_un *ret)
{
	struct stat namespace = { 0 };

	(void)stat("/proc/self/ns/pid", &namespace);
	*ret = (struct sockaddr_un){ .sun_family = AF_UNIX };
	int len = snprintf(ret->sun_path + 1, sizeof ret->sun_path - 1, "moldau-local-broker-%llu",
			   (unsigned long long)namespace.st_ino);

	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len);
}

static uid_t get_peer_user(int fd)
{
	struct ucred peer;
	socklen_t len = sizeof peer;

	return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 ? peer.uid : NO_USER;
}

static void on_connection(void *ctx, int listen_fd)
{
	const char *offer = ctx;
	int fd = accept4(listen_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

	if (fd < 0)
		return;
	uid_t user = get_peer_user(fd);

	/* LOCAL-1 */
	if (user == 0 || user == geteuid())
		(void)send(fd, offer, strlen(offer), MSG_NOSIGNAL);
	close(fd);
}

static void write_offer(const char *host, int port, const uint8_t *broker_key, char ret[OFFER_BYTES])
{
	char key[2 * AUTH_BROKER_KEY_BYTES + 1] = "";
	int len = snprintf(ret, OFFER_BYTES, "bootstrap.servers=%.255s:%d\n", host, port);

	if (!broker_key)
		return;
	/* Any number may log in with the broker key. */
	hex_encode((struct bytes){ broker_key, AUTH_BROKER_KEY_BYTES }, key);
	snprintf(ret + len, OFFER_BYTES - (size_t)len,
		 "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=%s\nsasl.username=1\nsasl.password=%s\n",
		 sasl_mechanism_name(SASL_BROKER), key);
}

bool local_broker_offer(struct loop_os *loop, const char *host, int port, const uint8_t *broker_key)
{
	static char offer[OFFER_BYTES];
	struct sockaddr_un address;
	socklen_t len = make_address(&address);
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0)
		return false;
	if (bind(fd, (const struct sockaddr *)&address, len) != 0 || listen(fd, SOMAXCONN) != 0) {
		close(fd);
		return false;
	}
	write_offer(host, port, broker_key, offer);
	loop_os_watch(loop, fd, on_connection, offer);
	return true;
}

/* LOCAL-2 */
static bool is_trusted(uid_t user)
{
	struct stat first_process;

	if (user == geteuid())
		return true;
	return stat("/proc/1", &first_process) == 0 && user == first_process.st_uid;
}

void local_broker_find(struct properties *ret)
{
	const struct timeval timeout = { .tv_sec = RESPONSE_TIMEOUT_S };
	char offer[OFFER_BYTES], unused[CONF_ERR_BYTES];
	struct sockaddr_un address;
	socklen_t address_len = make_address(&address);
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	ssize_t len = 0;

	if (fd < 0)
		return;
	(void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
	(void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
	if (connect(fd, (const struct sockaddr *)&address, address_len) == 0 && is_trusted(get_peer_user(fd)))
		len = recv(fd, offer, sizeof offer, 0);
	close(fd);
	if (len > 0)
		(void)properties_parse(ret, "the local broker", offer, (size_t)len, unused, sizeof unused);
}
