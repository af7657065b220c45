/* request.h - what a CreateChannel request means, once it has passed its shape. Nothing here has an effect. */
#ifndef CONTROL_CHANNELS_REQUEST_H
#define CONTROL_CHANNELS_REQUEST_H

#include "control/store/records.h"

#define CHANNEL_MEMORY_BYTES_DEFAULT (32 << 20)	/* that of moldau-channel */

/* Whichever of the two destination configurations it has. */
json_t *channel_request_destination(const json_t *request);
json_t *channel_request_topic(const json_t *request);
/* The element of destinationTableList; NULL for an S3 channel. */
json_t *channel_request_table(const json_t *request);
/* The name in the ARN of an S3 bucket. NULL: it is no such ARN. */
const char *channel_request_parse_bucket(const char *arn);
/* The schema's name in an ARN of Glue's registry. NULL: it is no such ARN. */
const char *channel_request_parse_schema(const char *arn);

/* These return a new string, or NULL if the request has no such thing. A location is s3://BUCKET[/PREFIX]. */
json_t *channel_request_format_location(const json_t *request);
json_t *channel_request_format_letters_location(const json_t *request);
/* NAMESPACE.TABLE */
json_t *channel_request_format_table(const json_t *request);

/* The subject whose latest schema all records have, or NULL. */
const char *channel_request_find_subject(const json_t *request);
/* Whether values become columns. With moldau.columns AUTO this is false, and the registry decides. */
bool channel_request_has_schema(const json_t *request);
bool channel_request_needs_registry(const json_t *request);
/* The control topic of the sink at whose group the channel starts. NULL: it has no start group, or no table. */
const char *channel_request_find_control_topic(const json_t *request);

/* A new object: the member `moldau` without its secrets, certificates and schema. */
json_t *channel_request_show_extension(const json_t *request);

#endif
