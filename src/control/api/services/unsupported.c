/* unsupported.c - the response to a call of an AWS service that is not served, in the form that its clients read. */
#include <stdio.h>
#include <string.h>

#include "control/api/credential_routes.h"
#include "control/store/record.h"

#define CODE "UnsupportedOperation"
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyz0123456789-"
#define MESSAGE_BYTES 256		/* CBOR gives its length in one byte */
#define XML_ERROR "<Error><Type>Sender</Type><Code>" CODE "</Code><Message>%s</Message></Error>"

enum protocol { PROTOCOL_JSON, PROTOCOL_CBOR, PROTOCOL_QUERY, PROTOCOL_EC2, PROTOCOL_S3 };

static bool has_prefix(const char *text, const char *prefix)
{
	return text && strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Route 53 and CloudFront are REST with XML, and have the errors of the query protocol. */
static enum protocol guess_protocol(const char *service, const struct http_request *request)
{
	if (http_find_header(request, "Smithy-Protocol"))
		return PROTOCOL_CBOR;
	if (strcmp(service, "ec2") == 0)
		return PROTOCOL_EC2;
	if (strcmp(service, "s3") == 0 || strcmp(service, "s3express") == 0)
		return PROTOCOL_S3;
	if (has_prefix(http_find_header(request, "Content-Type"), "application/x-www-form-urlencoded") ||
	    has_prefix(request->target, "/?Action=") || strcmp(service, "route53") == 0 ||
	    strcmp(service, "cloudfront") == 0)
		return PROTOCOL_QUERY;
	return PROTOCOL_JSON;
}

/* The message needs no escaping in any of these. Returns the content type. */
static const char *format_error(enum protocol protocol, const char *message, char *ret, size_t cap)
{
	switch (protocol) {
	case PROTOCOL_CBOR:		/* a map of two pairs of strings */
		snprintf(ret, cap, "\xa2\x66__type%c" CODE "\x67message\x78%c%s", (int)(0x60 + strlen(CODE)),
			 (int)strlen(message), message);
		return "application/cbor";
	case PROTOCOL_QUERY:
		snprintf(ret, cap, "<ErrorResponse>" XML_ERROR "</ErrorResponse>", message);
		return "text/xml";
	case PROTOCOL_EC2:
		snprintf(ret, cap, "<Response><Errors>" XML_ERROR "</Errors></Response>", message);
		return "text/xml";
	case PROTOCOL_S3:
		snprintf(ret, cap, XML_ERROR, message);
		return "application/xml";
	case PROTOCOL_JSON:
		break;
	}
	snprintf(ret, cap, "{\"__type\":\"" CODE "\",\"message\":\"%s\"}", message);
	return "application/json";
}

void unsupported_respond(const char *service, const struct http_request *request, struct http_exchange *exchange)
{
	char message[MESSAGE_BYTES], body[2 * MESSAGE_BYTES], request_id[RECORD_UUID_BYTES];
	enum protocol protocol = guess_protocol(service, request);

	snprintf(message, sizeof message, "The service %.*s is not supported. Moldau serves kafka, secretsmanager, "
		 "sts and application-autoscaling; give each other service an endpoint of its own.",
		 (int)strspn(service, NAME_CHARS), service);
	record_uuid(request_id);
	const struct http_header headers[] = {
		{ "Content-Type", format_error(protocol, message, body, sizeof body) },
		{ "x-amzn-RequestId", request_id }, { "x-amzn-ErrorType", CODE }, { "Smithy-Protocol", "rpc-v2-cbor" },
	};

	http_respond(exchange, &(struct http_response){
		.status = 400, .headers = headers, .headers_n = protocol == PROTOCOL_CBOR ? 4 : 3, .body = body,
		.body_len = strlen(body) });
}
