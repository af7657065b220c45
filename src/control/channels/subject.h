/* subject.h - for moldau.columns AUTO: asks the cluster's registry once whether it has a subject for the topic. */
#ifndef CONTROL_CHANNELS_SUBJECT_H
#define CONTROL_CHANNELS_SUBJECT_H

#include "control/channels/channels.h"

/*
 * Repeat it until OK; the record then has foundSubject, if it needs that. E_AGAIN: the registry is being asked.
 * E_IO: it has failed, and is asked again. A guess would give the table the wrong columns for good.
 */
int channel_subject_resolve(struct managed_channel *channel, char *why) MUST_CHECK;
/* Before the channel is freed. */
void channel_subject_forget(struct managed_channel *channel);

#endif
