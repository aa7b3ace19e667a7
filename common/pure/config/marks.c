/* Finds and changes the marked fields of a message. */
#include "pure/config/marks.h"

#include <string.h>

#include "pure/access/roles.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec_fields.h"
#include "pure/formats/lines.h"
#include "pure/formats/pattern.h"

static const struct {
    const char *noun;
    const char *builtin[2];
} kinds[ATL_OBJECT_NONE] = {
    [ATL_OBJECT_STORAGE] = {"storage", {NULL}},
    [ATL_OBJECT_NODE] = {"node", {NULL}},
    [ATL_OBJECT_GUEST] = {"guest", {NULL}},
    [ATL_OBJECT_POOL] = {"pool", {NULL}},
    [ATL_OBJECT_USER] = {"user", {"root@pam"}},
    [ATL_OBJECT_TOKEN] = {"token", {NULL}},
    [ATL_OBJECT_GROUP] = {"group", {NULL}},
    [ATL_OBJECT_ROLE] = {"role", {NULL}},
    [ATL_OBJECT_REALM] = {"realm", {"pam", "pve"}},
    [ATL_OBJECT_BRIDGE] = {"bridge", {NULL}},
    [ATL_OBJECT_VNET] = {"vnet", {NULL}},
    [ATL_OBJECT_ZONE] = {"zone", {NULL}},
    [ATL_OBJECT_CONTROLLER] = {"controller", {NULL}},
    [ATL_OBJECT_FABRIC] = {"fabric", {NULL}},
    [ATL_OBJECT_PREFIX_LIST] = {"prefix list", {NULL}},
    [ATL_OBJECT_ROUTE_MAP] = {"route map", {NULL}},
    [ATL_OBJECT_IPAM] = {"IPAM", {"pve"}},
    [ATL_OBJECT_DNS_SERVER] = {"DNS server", {NULL}},
    [ATL_OBJECT_SET] = {"IP set", {"management"}},
    [ATL_OBJECT_ALIAS] = {"alias", {"local_network"}},
    [ATL_OBJECT_SECURITY_GROUP] = {"security group", {NULL}},
    [ATL_OBJECT_HA_GROUP] = {"group", {NULL}},
    [ATL_OBJECT_HA_RESOURCE] = {"resource", {NULL}},
    [ATL_OBJECT_PCI_MAPPING] = {"PCI mapping", {NULL}},
    [ATL_OBJECT_USB_MAPPING] = {"USB mapping", {NULL}},
    [ATL_OBJECT_DIR_MAPPING] = {"folder mapping", {NULL}},
    [ATL_OBJECT_CPU_MODEL] = {"CPU model", {NULL}},
    [ATL_OBJECT_TARGET] = {"target", {"mail-to-root"}},
    [ATL_OBJECT_JOB] = {"job", {NULL}},
    [ATL_OBJECT_ACME_ACCOUNT] = {"ACME account", {NULL}},
    [ATL_OBJECT_ACME_PLUGIN] = {"ACME plugin", {"standalone"}},
    [ATL_OBJECT_SITE] = {"site", {NULL}},
    [ATL_OBJECT_FLEET] = {"fleet", {NULL}},
};

const char *atl_object_noun(enum atl_object_kind kind)
{
    atl_assert(kind < ATL_OBJECT_NONE);
    return kinds[kind].noun;
}

bool atl_object_is_builtin(enum atl_object_kind kind, const char *name)
{
    atl_assert(kind < ATL_OBJECT_NONE);
    if (kind == ATL_OBJECT_ROLE)
        return atl_builtin_role(name) != NULL;
    return atl_text_is(name, kinds[kind].builtin[0]) || atl_text_is(name, kinds[kind].builtin[1]);
}

static const struct atl_field *field_of(const struct atl_mark *mark)
{
    return &mark->message->fields[mark->position];
}

static char **value_at(const struct atl_mark *mark, const ProtobufCMessage *holder, size_t i)
{
    return atl_codec_item(holder, field_of(mark), i);
}

/* Returns the next item of a value and moves *rest, or returns NULL. */
static const char *next_item(const struct atl_mark *mark, char **rest)
{
    return mark->is_list ? atl_text_item(rest, ",;") : ATL_STEAL(*rest);
}

/* --- finding --- */

struct search {
    struct atl_arena *arena;
    struct atl_references found;
};

static bool applies(const struct atl_mark *mark, const ProtobufCMessage *holder, const char *value,
                    struct atl_arena *arena)
{
    if (mark->when.field == NULL)
        return true;
    const char *text = strcmp(mark->when.field, field_of(mark)->name) == 0
                           ? value
                           : atl_message_text(mark->message, holder, mark->when.field, arena);
    return atl_pattern_matches(mark->when.text, text ?: "", text != NULL ? strlen(text) : 0);
}

static void read_mark(struct search *search, const struct atl_mark *mark, ProtobufCMessage *holder,
                      const char *setting)
{
    for (size_t i = 0; i < atl_codec_count(holder, field_of(mark)); i++) {
        char *rest = atl_arena_strdup(search->arena, *value_at(mark, holder, i));
        if (!applies(mark, holder, rest, search->arena))
            continue;

        for (const char *item; (item = next_item(mark, &rest)) != NULL;) {
            const char *name =
                mark->pattern != NULL ? atl_pattern_capture(mark->pattern, item, search->arena) : item;
            if (name != NULL && name[0] != '\0')
                ATL_PUSH(search->arena, &search->found,
                         (struct atl_reference){mark, name, item, setting ?: field_of(mark)->name, holder});
        }
    }
}

static const char *key_of(const struct atl_field *field, const ProtobufCMessage *value,
                          struct atl_arena *arena)
{
    if ((field->flags & ATL_F_INLINE) != 0)
        return NULL;
    if ((field->flags & ATL_F_NUMBERED) != 0)
        return atl_arena_format(arena, "%s%" PRIu64, field->name, atl_codec_slot_index(field, value));
    return field->name;
}

static void read_message(struct search *search, const struct atl_message *table, ProtobufCMessage *message,
                         const char *setting)
{
    for (const struct atl_mark *mark = atl_marks; mark->message != NULL; mark++)
        if (mark->message == table)
            read_mark(search, mark, message, setting);

    for (const struct atl_field *field = table->fields; field < table->fields + table->count; field++) {
        for (size_t i = 0; field->kind == ATL_KIND_MESSAGE && i < atl_codec_count(message, field); i++) {
            ProtobufCMessage *value = atl_codec_sub(message, field, i);
            read_message(search, field->sub, value, setting ?: key_of(field, value, search->arena));
        }
    }
}

struct atl_references atl_references_find(const struct atl_message *table, ProtobufCMessage *message,
                                          struct atl_arena *arena)
{
    struct search search = {.arena = arena};
    read_message(&search, table, message, NULL);
    return search.found;
}

uint64_t atl_references_kinds(const struct atl_message *table)
{
    uint64_t found = 0;
    for (const struct atl_mark *mark = atl_marks; mark->message != NULL; mark++)
        if (mark->message == table)
            found |= UINT64_C(1) << mark->kind;

    for (const struct atl_field *field = table->fields; field < table->fields + table->count; field++)
        if (field->kind == ATL_KIND_MESSAGE)
            found |= atl_references_kinds(field->sub);
    return found;
}

/* --- changing --- */

/* Returns the value with the reference's item replaced or removed. It may be empty. */
static char *rewrite_value(const struct atl_reference *reference, const char *value, const char *replacement,
                           struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    char *rest = atl_arena_strdup(arena, value);
    for (const char *item; (item = next_item(reference->mark, &rest)) != NULL;) {
        const char *kept = strcmp(item, reference->item) == 0 ? replacement : item;
        if (kept != NULL)
            atl_buf_printf(&text, "%s%s", text.length > 0 ? "," : "", kept);
    }
    return atl_arena_strdup(arena, text.data ?: "");
}

bool atl_reference_is_last(const struct atl_reference *reference, struct atl_arena *arena)
{
    const struct atl_mark *mark = reference->mark;
    for (size_t i = 0; i < atl_codec_count(reference->holder, field_of(mark)); i++)
        if (rewrite_value(reference, *value_at(mark, reference->holder, i), NULL, arena)[0] != '\0')
            return false;
    return true;
}

void atl_reference_replace(const struct atl_reference *reference, const char *item, struct atl_arena *arena)
{
    const struct atl_mark *mark = reference->mark;
    const size_t count = atl_codec_count(reference->holder, field_of(mark));
    char **values = atl_arena_array(arena, char *, count + 1);
    for (size_t i = 0; i < count; i++)
        values[i] = rewrite_value(reference, *value_at(mark, reference->holder, i), item, arena);

    atl_codec_clear(reference->holder, field_of(mark));
    for (size_t i = 0; i < count; i++)
        if (values[i][0] != '\0')
            *(char **)atl_codec_add(reference->holder, field_of(mark), arena) = values[i];
}
