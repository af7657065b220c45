/* address.h - IP addresses and the host patterns of ACLs. IPv4 is kept in its IPv4-mapped IPv6 form. */
#ifndef AUTH_ADDRESS_H
#define AUTH_ADDRESS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/str.h"

struct ip_address {
	uint8_t b[16];
};

struct network {
	struct ip_address address;
	int16_t prefix_bits;		/* -1: it contains no address */
};

bool ip_address_parse(struct str text, struct ip_address *ret);
/* "*", an address or a range in CIDR form. As in Kafka, any other text without a slash is valid and matches nothing. */
bool network_parse(struct str text, struct network *ret);
bool network_contains(const struct network *n, const struct ip_address *a);

#endif
