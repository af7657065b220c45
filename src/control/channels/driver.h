/* driver.h - keeps a process with the current settings running for each channel, and follows its state. */
#ifndef CONTROL_CHANNELS_DRIVER_H
#define CONTROL_CHANNELS_DRIVER_H

#include "control/control.h"

/* Once the state is loaded. */
void channel_driver_start(struct control *control);
/* The reconciler calls this in each pass. */
void channel_driver_update(struct control *control);

#endif
