/* dev_probe.c - see dev_probe.h. */
#include "dev_probe.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/be.h"
#include "tools/socket_probe.h"
#include "wire/kafka_gen.h"
#include "wire/mp.h"
#include "wire/quorum_frame.h"

#define TIMEOUT_MS 500
#define CLUSTER_BYTES_MAX 16384
#define STATUS_BYTES_MAX 8192		/* holds the status of sixteen members with their addresses */
#define NODE_FOLLOWER 0			/* states in a QF_STATUS response */
#define NODE_LEADER 2

static struct sockaddr_in loopback_address(int host, int port)
{
	return (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons((uint16_t)port),
				     .sin_addr.s_addr = htonl(INADDR_LOOPBACK - 1 + (uint32_t)host) };
}

static uint32_t exchange(int host, int port, const uint8_t *request, size_t len, uint8_t *ret, uint32_t cap)
{
	char address[24];

	snprintf(address, sizeof address, "127.0.0.%d", host);
	int fd = socket_probe_connect(address, port, TIMEOUT_MS);

	if (fd < 0)
		return 0;
	uint32_t n = socket_probe_exchange(fd, request, len, ret, cap);

	close(fd);
	return n;
}

bool dev_probe_port_free(int host, int port, int *ret_port)
{
	struct sockaddr_in address = loopback_address(host, port);
	socklen_t len = sizeof address;
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;

	if (fd < 0)
		return false;
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
	/* No listen(): a client that waits for the port would connect, and be reset. */
	bool ok = bind(fd, (struct sockaddr *)&address, sizeof address) == 0 &&
		  getsockname(fd, (struct sockaddr *)&address, &len) == 0;

	*ret_port = ntohs(address.sin_port);
	close(fd);
	return ok;
}

int dev_probe_broker_count(int host, int port)
{
	/* DescribeCluster version 0, correlation id 7. Metadata would also list brokers that are still starting. */
	static const uint8_t request[] = {
		0, 0, 0, 23, 0, 60, 0, 0, 0, 0, 0, 7,
		0, 10, 'm', 'o', 'l', 'd', 'a', 'u', '-', 'd', 'e', 'v', 0, 0, 0,
	};
	enum { HEADER_BYTES = 5 };
	uint8_t response[CLUSTER_BYTES_MAX];
	struct describe_cluster_response cluster;
	struct arena arena;

	_Static_assert(sizeof request == 27, "length word");
	uint32_t len = exchange(host, port, request, sizeof request, response, sizeof response);

	if (len < HEADER_BYTES || be32_get(response) != 7)
		return 0;
	arena_init(&arena, CLUSTER_BYTES_MAX, SIZE_MAX);
	int err = wire_decode(&wire_describe_cluster_response, 0, response + HEADER_BYTES, len - HEADER_BYTES, &arena,
			      &cluster);

	arena_release(&arena);
	return err == OK ? cluster.brokers_n : 0;
}

bool dev_probe_quorum_has_leader(int port)
{
	static const uint8_t request[] = { 0, 0, 0, 3, 0x92, QF_STATUS, 1 };
	uint8_t response[STATUS_BYTES_MAX];
	uint32_t len = exchange(1, port, request, sizeof request, response, sizeof response);
	struct mp_reader reader = mp_of(response, len);

	mp_array(&reader);
	int64_t type = mp_int(&reader), id = mp_int(&reader), err = mp_int(&reader);

	mp_str(&reader);		/* cluster id */
	int64_t state = mp_int(&reader), leader = mp_int(&reader);

	return mp_ok(&reader) && type == QF_STATUS && id == 1 && err == 0 &&
	       (state == NODE_FOLLOWER || state == NODE_LEADER) && leader >= 0;
}
