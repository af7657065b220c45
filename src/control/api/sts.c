/* sts.c - GetCallerIdentity of AWS STS, with which tools check their credentials. It needs no permission. */
#include <stdio.h>
#include <string.h>

#include "auth/encoding.h"
#include "control/api/credential_routes.h"
#include "control/keys.h"
#include "control/record.h"

#define NAMESPACE "xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\""

static bool asks_for_identity(const struct call *call, const struct http_request *request)
{
	struct str form = { request->body, (int32_t)request->body_len };
	const char *action = call_query(call, "Action");

	while (form.len > 0)
		if (str_is(str_next_field(&form, '&'), "Action=GetCallerIdentity"))
			return true;
	return action && strcmp(action, "GetCallerIdentity") == 0;
}

void sts_dispatch(struct call *call, const struct http_request *request)
{
	if (!asks_for_identity(call, request)) {
		call_fail(call, API_UNKNOWN_OPERATION, NULL, "Of STS, this installation has GetCallerIdentity.");
		return;
	}
	snprintf(call->action, sizeof call->action, "sts:GetCallerIdentity");
	call_respond(call, json_pack("{s:o, s:s, s:s}", "Arn", keys_format_principal(call->control, call->access_key),
				     "UserId", call->access_key, "Account", call->control->account_id));
}

/* Names, ids and messages are this program's own or were checked, and hold nothing that XML would need escaped. */
json_t *sts_format_response(const struct call *call)
{
	const json_t *out = call->output;

	if (call->error_type)
		return json_sprintf("<ErrorResponse " NAMESPACE "><Error><Type>Sender</Type><Code>%s</Code>"
				    "<Message><![CDATA[%s]]></Message></Error></ErrorResponse>",
				    call->error_type, record_text(out, "message"));
	return json_sprintf("<GetCallerIdentityResponse " NAMESPACE "><GetCallerIdentityResult><Arn>%s</Arn>"
			    "<UserId>%s</UserId><Account>%s</Account></GetCallerIdentityResult>"
			    "</GetCallerIdentityResponse>",
			    record_text(out, "Arn"), record_text(out, "UserId"), record_text(out, "Account"));
}
