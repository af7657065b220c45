/* channels.h - what the files of `moldau channels` share. */
#ifndef TOOLS_CHANNELS_H
#define TOOLS_CHANNELS_H

#include "msk_client.h"

struct channels_command {
	const struct cli *cli;
	struct msk_client client;
	const char *name;		/* the argument; "" for list */
	json_t *cluster_arn;		/* a string */
	json_t *channel_arn;		/* a string; NULL if no channel has the name */
};

/* channels.c */
/* *ret is a new array of the ChannelInfos of the cluster that the command line names. For completion. */
int channels_list_for(const struct cli *c, json_t **ret);
/* A new string: the ARN of a topic of the cluster. */
json_t *channels_format_topic_arn(const struct channels_command *cmd, const char *name);

/* channels_request.c. These return a new request, and exit with CLI_USAGE after a message if an option is wrong. */
json_t *channels_build_create_request(const struct channels_command *cmd);
/* channel: its description. */
json_t *channels_build_update_request(const struct channels_command *cmd, const json_t *channel);
json_t *channels_build_resume_request(const struct channels_command *cmd);
/* Whether a channel with this description was created by such a request. Secrets are not compared. */
bool channels_matches_request(const json_t *channel, const json_t *request);

/* channels_show.c */
void channels_print_list(const json_t *channels);
void channels_print_description(const json_t *channel);
/* The resume_plan of a status, and the choices if that is not decided. */
void channels_print_plan(const json_t *plan, FILE *out);
void channels_print_choices(const json_t *plan);

#endif
