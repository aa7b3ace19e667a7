/* Extracts tickets and tokens from headers. */
#include "core/credential.h"

#include <string.h>
#include <strings.h>

#include "pure/access/ticket.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/formats/url.h"

static const char cookie_name[] = "PVEAuthCookie=";
static const char token_name[] = "PVEAPIToken=";
static const char bearer_name[] = "Bearer ";

static char *decode_value(const char *text, size_t length, struct atl_arena *arena)
{
    if (length == 0 || length > GATEWAY_CREDENTIAL_MAX)
        return NULL;
    char *value = atl_arena_strndup(arena, text, length);
    return atl_url_unescape_strictly(value) && value[0] != '\0' ? value : NULL;
}

/* Finds the ticket in a Cookie header, among any attributes and other cookies. */
static char *from_cookies(const char *cookies, struct atl_arena *arena)
{
    for (const char *at = cookies; *at != '\0';) {
        at += strspn(at, " \t;,");
        size_t length = strcspn(at, ";");
        if (atl_text_begins(at, cookie_name)) {
            const char *value = at + sizeof cookie_name - 1;
            size_t size = length - (sizeof cookie_name - 1);
            while (size > 0 && (value[size - 1] == ' ' || value[size - 1] == '\t'))
                size--;
            return decode_value(value, size, arena);
        }
        at += length;
    }
    return NULL;
}

static bool from_authorization(const char *value, struct atl_arena *arena,
                               struct gateway_credential *credential)
{
    /* Prometheus sends "Bearer TOKEN". Other bearer tokens, as from a proxy, have no '!' and are ignored. */
    bool bearer = strncasecmp(value, bearer_name, sizeof bearer_name - 1) == 0 && strchr(value, '!') != NULL;
    if (bearer)
        value += sizeof bearer_name - 1;
    bool named = atl_text_begins(value, token_name);
    if (named)
        value += sizeof token_name - 1;
    if (bearer || named) {
        credential->value = decode_value(value, strlen(value), arena);
        credential->kind = credential->value != NULL ? GATEWAY_TOKEN : GATEWAY_NO_CREDENTIAL;
        return true;
    }
    if (!atl_text_begins(value, cookie_name))
        return false;
    credential->value = from_cookies(value, arena);
    credential->kind = credential->value != NULL ? GATEWAY_TICKET : GATEWAY_NO_CREDENTIAL;
    return true;
}

void gateway_credential_find(const struct atl_http_head *head, struct atl_arena *arena,
                             struct gateway_credential *ret)
{
    *ret = (struct gateway_credential){.csrf = atl_http_head_find(head, "csrfpreventiontoken")};
    const char *authorization = atl_http_head_find(head, "authorization");
    if (authorization != NULL && from_authorization(authorization, arena, ret))
        return;
    for (size_t i = 0; i < head->header_count && ret->value == NULL; i++) { /* HTTP/2 may split cookies up */
        if (strcmp(head->headers[i].name, "cookie") == 0)
            ret->value = from_cookies(head->headers[i].value, arena);
    }
    ret->kind = ret->value != NULL ? GATEWAY_TICKET : GATEWAY_NO_CREDENTIAL;
}

const char *gateway_credential_cookie(const char *ticket, struct atl_arena *arena)
{
    struct atl_buf value ATL_BUF_AT_EXIT = {0};
    atl_buf_text(&value, cookie_name);
    atl_url_add_escaped(&value, ticket ?: "", "+/=:@._-");
    return atl_arena_format(arena, "%s; Path=/; HttpOnly; Secure; SameSite=Strict; Max-Age=%d", value.data,
                            ticket != NULL ? ATL_TICKET_LIFE : 0);
}
