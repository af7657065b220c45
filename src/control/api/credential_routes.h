/* credential_routes.h - the handlers for access keys, client CAs and SCRAM secrets, and the APIs other than MSK's. */
#ifndef CONTROL_API_CREDENTIAL_ROUTES_H
#define CONTROL_API_CREDENTIAL_ROUTES_H

#include "control/api/call.h"
#include "control/api/shape.h"
#include "io/http.h"

/* access_keys.c */
extern const struct shape create_access_key_shape[];
void handle_create_access_key(struct call *call);
void handle_list_access_keys(struct call *call);
void handle_delete_access_key(struct call *call);

/* authorities.c */
extern const struct shape import_authority_shape[];
void handle_import_authority(struct call *call);
void handle_list_authorities(struct call *call);

/* scram_secrets.c */
extern const struct shape scram_secrets_shape[];
void handle_associate_secrets(struct call *call);
void handle_disassociate_secrets(struct call *call);
void handle_list_scram_secrets(struct call *call);

/* secrets_manager.c */
bool secrets_manager_is_mutation(const struct http_request *request);
void secrets_manager_dispatch(struct call *call, const struct http_request *request);

/* sts.c */
void sts_dispatch(struct call *call, const struct http_request *request);
/* A new string: the call's response as XML. */
json_t *sts_format_response(const struct call *call);

#endif
