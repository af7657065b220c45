/* main_setting.h - the syntax of numbers and addresses in moldau-quorum's settings. */
#ifndef QUORUM_MAIN_SETTING_H
#define QUORUM_MAIN_SETTING_H

#include <stdbool.h>
#include <stdint.h>

bool setting_number(const char *text, uint64_t max, uint64_t *ret);
/* HOST:PORT, to connect to. */
bool setting_is_address(const char *s);
/* An address to listen on: the host may be missing, and the port 0. */
bool setting_has_port(const char *s);
/* All addresses of a machine: good to listen on, but whoever connects there reaches itself. s may be NULL. */
bool setting_is_wildcard(const char *s);

#endif
