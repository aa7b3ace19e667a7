/* Request head functions that both protocols share. */
#include "http/core/head.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "pure/base/number.h"

static const struct atl_http_fault bad_target = {400, "bad request target"};
static const struct atl_http_fault bad_length = {400, "bad Content-Length"};

const struct atl_http_fault *atl_http_head_target(struct atl_http_head *head, char *target)
{
    for (const char *at = target; *at != '\0'; at++) {
        if (*at <= ' ' || *at > '~' || *at == '#')
            return &bad_target;
    }
    if (strncasecmp(target, "https://", 8) == 0 || strncasecmp(target, "http://", 7) == 0) {
        char *authority = strchr(target, ':') + 3;
        size_t length = strcspn(authority, "/?");
        if (length == 0 || authority[length] != '/')
            return &bad_target;
        target = authority + length;
    }
    if (target[0] != '/' && strcmp(target, "*") != 0)
        return &bad_target;
    char *mark = strchr(target, '?');
    head->path = target;
    head->query = "";
    if (mark != NULL) {
        *mark = '\0';
        head->query = mark + 1;
    }
    return NULL;
}

const struct atl_http_fault *atl_http_head_length(struct atl_http_head *head, const char *value)
{
    size_t digits = strspn(value, "0123456789");
    if (digits == 0 || digits > 18 || value[digits] != '\0')
        return &bad_length;
    if (head->content_length >= 0)
        return &bad_length; /* given twice: two readers could disagree about where the body ends */
    int64_t length = 0;
    for (size_t i = 0; i < digits; i++)
        length = length * 10 + (value[i] - '0');
    head->content_length = length;
    return NULL;
}

const char *atl_http_head_find(const struct atl_http_head *head, const char *name)
{
    for (size_t i = 0; i < head->header_count; i++) {
        if (head->headers[i].name[0] == name[0] && strcmp(head->headers[i].name, name) == 0)
            return head->headers[i].value;
    }
    return NULL;
}

/* True if a list item has the parameter ";q=0" or ";q=0.0". */
static bool has_zero_quality(const char *parameters, size_t length)
{
    const char *q = memchr(parameters, 'q', length);
    if (q == NULL)
        q = memchr(parameters, 'Q', length);
    if (q == NULL || q + 1 >= parameters + length || q[1] != '=')
        return false;
    for (const char *at = q + 2; at < parameters + length; at++) {
        if (*at >= '1' && *at <= '9')
            return false;
    }
    return true;
}

bool atl_http_list_has(const char *list, const char *token)
{
    size_t expected_length = strlen(token);
    while (list != NULL && *list != '\0') {
        list += strspn(list, " \t,");
        size_t item = strcspn(list, ",");
        size_t name = strcspn(list, ",; \t");
        if (name == expected_length && strncasecmp(list, token, expected_length) == 0)
            return !has_zero_quality(list + name, item - name);
        list += item;
    }
    return false;
}

bool atl_http_media_is(const char *value, const char *type)
{
    if (value == NULL)
        return false;
    size_t length = strlen(type);
    if (strncasecmp(value, type, length) != 0)
        return false;
    value += length;
    value += strspn(value, " \t");
    return *value == '\0' || *value == ';';
}
