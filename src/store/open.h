/* open.h - the store port for the store that the settings name. */
#ifndef STORE_OPEN_H
#define STORE_OPEN_H

#include "os/loop_os.h"
#include "store/settings.h"

/* It lives as long as the process, and so must the settings' strings. Nothing is asked of the store yet. For loop NULL,
 * see store_pool_new(). */
struct store *object_store_open(struct loop_os *loop, const struct store_settings *settings);

#endif
