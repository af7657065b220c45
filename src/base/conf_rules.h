/* conf_rules.h - what proto/settings.def says about a setting, for programs that write their own messages. */
#ifndef BASE_CONF_RULES_H
#define BASE_CONF_RULES_H

#include "base/conf.h"

/* When a broker that skips the setting would admit more than its settings say. */
enum conf_security {
	CONF_SECURITY_NONE,
	CONF_SECURITY_ALWAYS,
	CONF_SECURITY_CLASS,		/* if it names a Java class */
	CONF_SECURITY_TLS,		/* that, or if the name is unknown and a listener has TLS */
	CONF_SECURITY_SASL,		/* likewise, with SASL */
};

/* The name is without listener.name.LISTENER., and need not be that of a known setting. */
enum conf_security conf_security_of(struct str name);
/* Whether conf_check_value() accepts the value. If not, reason[CONF_ERR_BYTES] says why, without quoting the value. */
bool conf_value_is_valid(const struct conf_def *d, struct str value, char *reason);

#endif
