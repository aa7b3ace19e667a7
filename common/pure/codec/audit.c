/* Entries of the audit log. */
#include "pure/codec/audit.h"

#include <string.h>

#include "atoll/access/v1/audit.msg.h"
#include "pure/codec/codec.h"
#include "pure/formats/utf8.h"

constexpr int TEXT_BYTES_MAX = 255;
constexpr int DETAILS_BYTES_MAX = 1024;
constexpr int VALUE_BYTES_MAX = 128;

/* Only these values are recorded: any other may hold a secret that its proto does not mark. */
static const char shown[] =
    " delete disk enable groupid groups id iface newid node nodes path pool poolid privs "
    "realm roleid roles sid snapname storage store target tokens type userid users "
    "vmid vms vnet zone ";

static char *clean_text(const char *text, size_t max, struct atl_arena *arena)
{
    size_t length = strnlen(text, max);
    char *copy = atl_arena_strndup(arena, text, length);
    for (size_t at = 0; at < length;) {
        size_t step = atl_utf8_step(copy + at, length - at);
        if (step == 0 || (unsigned char)copy[at] < ' ' || copy[at] == 0x7f)
            copy[at] = '?';
        at += step > 0 ? step : 1;
    }
    return copy;
}

static const char *action_of(const struct atl_audited *request, struct atl_arena *arena)
{
    static const char *const verbs[] = {"GET", "POST", "PUT", "DELETE"};
    const struct atl_rpc *rpc = request->rpc;
    if (rpc->path == NULL)
        return rpc->name;
    const char *action = atl_arena_format(arena, "%s ", verbs[rpc->verb]);
    const char *rest = rpc->path;
    for (const char *open = strchr(rest, '{'); open != NULL; open = strchr(rest, '{')) {
        const char *name = atl_arena_strndup(arena, open + 1, strcspn(open + 1, "}"));
        const char *value = atl_message_text(rpc->input, request->input, name, arena);
        action = atl_arena_format(arena, "%s%.*s%s", action, (int)(open - rest), rest, value ?: "");
        rest = open + strlen(name) + 2;
    }
    return atl_arena_format(arena, "%s%s", action, rest);
}

static char *details_of(const struct atl_audited *request, struct atl_arena *arena)
{
    const struct atl_message *table = request->rpc->input;
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    struct atl_param *params = NULL;
    size_t count = 0;
    atl_params_encode(table, request->input, arena, &params, &count);
    for (size_t i = 0; i < count && text.length < DETAILS_BYTES_MAX; i++) {
        const char *name = params[i].name;
        const struct atl_field *field = atl_message_field(table, name);
        if (request->rpc->path != NULL &&
            strstr(request->rpc->path, atl_arena_format(arena, "{%s}", name)) != NULL)
            continue;
        atl_buf_printf(&text, "%s%s", text.length > 0 ? " " : "", name);
        if (field != NULL && (field->flags & ATL_F_SECRET) == 0 &&
            strstr(shown, atl_arena_format(arena, " %s ", name)) != NULL)
            atl_buf_printf(&text, "=%.*s", VALUE_BYTES_MAX, params[i].value);
    }
    return text.length > 0 ? clean_text(text.data, DETAILS_BYTES_MAX, arena) : NULL;
}

Atoll__Access__V1__AuditEntry *atl_audit_entry(const struct atl_audited *request, struct atl_arena *arena)
{
    auto entry = pb_access_audit_entry_new(arena);
    entry->user = clean_text(request->user, TEXT_BYTES_MAX, arena);
    entry->address = clean_text(request->address, TEXT_BYTES_MAX, arena);
    entry->action = clean_text(request->action ?: action_of(request, arena), TEXT_BYTES_MAX, arena);
    entry->details = request->input != NULL ? details_of(request, arena) : NULL;
    pb_access_audit_entry_set_result(entry, request->result);
    return entry;
}
