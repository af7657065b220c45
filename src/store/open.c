/* open.c - see open.h. */
#include "store/open.h"

#include "os/store/directory_store_os.h"
#include "store/s3_store.h"

struct store *object_store_open(struct loop_os *loop, const struct store_settings *settings)
{
	return store_pool_new(loop, !settings->root ? s3_store_new(settings) :
			      directory_store_new(settings->root, settings->prefix, settings->timeout_ms));
}
