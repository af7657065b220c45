/*
 * configuration.h - the settings of moldau-channel(8) for a channel's record.
 *
 * A configuration is { settings, files }: two objects of strings, by the name of a setting. The settings in `files`
 * name a file, and have its contents here. Only the launcher chooses paths, so a caller can name no file.
 */
#ifndef CONTROL_CHANNELS_CONFIGURATION_H
#define CONTROL_CHANNELS_CONFIGURATION_H

#include "control/channels/channels.h"

#define CHANNEL_SETTINGS_FILE "channel.conf"
#define CHANNEL_DIGEST_BYTES 33

/* *ret is a new object. Otherwise why says what is missing: E_AGAIN if it will come by itself, or E_BAD. */
int channel_configuration_build(const struct managed_channel *channel, json_t **ret, char *why) MUST_CHECK;
/* A new object: the contents of all files by their names, for a process that finds them in `directory`. */
json_t *channel_configuration_render(const json_t *configuration, const char *directory, const char *listener);
/* Changes with the configuration, and with the release of this program. */
void channel_configuration_digest(const json_t *configuration, char ret[CHANNEL_DIGEST_BYTES]);

/* Whether its values become columns. With moldau.columns AUTO, that is false until the registry has been asked. */
bool channel_configuration_has_schema(const json_t *record);

#endif
