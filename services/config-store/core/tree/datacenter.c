/* datacenter.cfg as the API shows and changes it. */
#include "core/tree/datacenter.h"

#include <string.h>

#include "atoll/cluster/v1/options.msg.h"
#include "pure/config/cluster_options.h"
#include "pure/formats/digest.h"
#include "pure/formats/lines.h"
#include "pure/guest/tags.h"

static const struct atl_message *const table = &atl_msg_cluster_v1_Datacenter;

Atoll__Cluster__V1__Datacenter *config_datacenter_read(const char *text, size_t size, struct atl_arena *arena)
{
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (atl_guest_decode(table, text, size, arena, &sections, &count, NULL) == ATL_OK)
        return (Atoll__Cluster__V1__Datacenter *)sections->message;
    auto none = pb_cluster_datacenter_new(arena);
    return none;
}

void config_datacenter_reduce(Atoll__Cluster__V1__Datacenter *options)
{
    auto seen = pb_cluster_datacenter();
    seen.console = options->console;
    seen.consent_text = options->consent_text;
    seen.tag_style = options->tag_style;
    seen.user_tag_access = options->user_tag_access;
    seen.registered_tags = options->registered_tags;
    seen.has_bin = options->has_bin;
    seen.bin = options->bin;
    *options = seen;
}

void config_datacenter_complete(Atoll__Cluster__V1__Datacenter *options, struct atl_arena *arena)
{
    const char *notes = options->description ?: "";
    const bool is_ended = notes[0] == '\0' || notes[strlen(notes) - 1] == '\n';
    options->description = atl_arena_format(arena, "%s%s", notes, is_ended ? "" : "\n");
    if (options->mac_prefix == NULL)
        options->mac_prefix = atl_arena_strdup(arena, atl_message_field(table, "mac_prefix")->fallback);
}

/* These return JSON in the arena, or NULL for NULL. */

static char *object_of(const struct atl_message *parts, const void *property, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_message as_object = *parts;
    as_object.style = ATL_STYLE_OBJECT;
    if (property != NULL)
        atl_json_encode(&as_object, property, &json, NULL);
    return atl_arena_copy_text(arena, json.data);
}

static char *list_of(const char *tags, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    if (tags == NULL)
        return NULL;
    char *rest = atl_arena_strdup(arena, tags);
    for (const char *tag; (tag = atl_text_item(&rest, ";,")) != NULL;) {
        atl_buf_text(&json, json.length > 0 ? "," : "");
        atl_json_string(&json, tag, strlen(tag));
    }
    return atl_arena_format(arena, "[%s]", json.data ?: "");
}

/* For the options that the contract has as texts. Their parts are texts too, except for the list of tags. */
static char *object_of_text(const char *value, const char *default_key, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    if (value == NULL)
        return NULL;
    char *rest = atl_arena_strdup(arena, value);
    for (char *part; (part = strsep(&rest, ",")) != NULL;) {
        part = atl_text_trim(part);
        if (part[0] == '\0')
            continue;
        const char *key = strchr(part, '=') != NULL ? strsep(&part, "=") : default_key;
        atl_buf_text(&json, json.length > 0 ? "," : "");
        atl_json_string(&json, key, strlen(key));
        atl_buf_char(&json, ':');
        if (strcmp(key, "user-allow-list") == 0)
            atl_buf_text(&json, list_of(part, arena));
        else
            atl_json_string(&json, part, strlen(part));
    }
    return atl_arena_format(arena, "{%s}", json.data ?: "");
}

Atoll__Cluster__V1__OptionObjects *config_datacenter_objects(const Atoll__Cluster__V1__Datacenter *options,
                                                             struct atl_arena *arena)
{
    auto objects = pb_cluster_option_objects_new(arena);
    objects->crs = object_of(atl_message_field(table, "crs")->sub, options->crs, arena);
    objects->ha = object_of(atl_message_field(table, "ha")->sub, options->ha, arena);
    objects->migration = object_of(&atl_msg_cluster_v1_MigrationOptions, options->migration, arena);
    objects->next_id = object_of(&atl_msg_cluster_v1_NextIdOptions, options->next_id, arena);
    objects->notify = object_of(&atl_msg_cluster_v1_NotifyOptions, options->notify, arena);
    objects->tag_style = object_of(&atl_msg_cluster_v1_TagStyle, options->tag_style, arena);
    objects->webauthn = object_of(&atl_msg_cluster_v1_WebauthnOptions, options->webauthn, arena);
    objects->replication = object_of_text(options->replication, "type", arena);
    objects->u2f = object_of_text(options->u2f, "appid", arena);
    objects->user_tag_access = object_of_text(options->user_tag_access, "user-allow", arena);
    objects->registered_tags = list_of(options->registered_tags, arena);
    return objects;
}

/* Deletes the options in `list`, which is separated by commas, semicolons or blanks. */
static void delete_options(struct atl_section *section, const char *list, struct atl_arena *arena,
                           struct atl_errors *errors)
{
    for (const char *at = list; *at != '\0';) {
        at += strspn(at, ",; ");
        size_t length = strcspn(at, ",; ");
        const char *name = atl_arena_strndup(arena, at, length);
        at += length;
        if (length == 0)
            continue;
        bool unread = atl_section_remove(section, name) != NULL;
        if (!unread && atl_message_field(table, name) == NULL)
            atl_errors_add(errors, "delete", ATL_CODED("unknown-option", "unknown option '%s'"), name);
        else
            (void)atl_message_clear(table, section->message, name);
    }
}

/* The schema checks each bound, but not their order. */
static void check_id_range(const Atoll__Cluster__V1__Datacenter *options, struct atl_errors *errors)
{
    static const Atoll__Cluster__V1__NextIdOptions all = ATOLL__CLUSTER__V1__NEXT_ID_OPTIONS__INIT;
    const Atoll__Cluster__V1__NextIdOptions *range = options->next_id ?: &all;
    uint32_t lower = range->has_lower ? range->lower : 100;
    uint32_t upper = range->has_upper ? range->upper : 1000000;
    if (lower >= upper)
        atl_errors_add(errors, "next-id", "lower=%u is not below upper=%u", lower, upper);
}

/* A new value replaces an unreadable line with the same key. */
static void remove_replaced_lines(struct atl_section *section, const ProtobufCMessage *given)
{
    for (size_t i = section->unknown_count; i-- > 0;)
        if (atl_message_given(table, given, section->unknown[i].key))
            (void)atl_section_remove(section, section->unknown[i].key);
}

enum atl_code config_datacenter_change(const char *text, size_t size,
                                       const Atoll__Cluster__V1__SetOptionsRequest *params,
                                       struct atl_arena *arena, struct atl_buf *out,
                                       struct atl_errors *errors, struct atl_error *err)
{
    char digest[ATL_DIGEST_SIZE];
    atl_digest(text, size, digest);
    ATL_TRY(atl_digest_check(digest, params->digest, err));
    struct atl_section *section = NULL;
    size_t count = 0;
    if (atl_guest_decode(table, text, size, arena, &section, &count, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "datacenter.cfg is not text; replace it with atoll store put");
    const Atoll__Cluster__V1__Datacenter *given = params->options;
    const enum atl_code code = given != NULL ? atl_cluster_options_check(given, errors) : ATL_OK;
    if (code != ATL_OK)
        return atl_fail_as(err, code, errors->items[0].field, errors->items[0].text, errors->items[0].coding);
    if (params->delete_ != NULL)
        delete_options(section, params->delete_, arena, errors);
    if (given != NULL && given->user_tag_access != NULL)
        atl_tag_access_check(given->user_tag_access, arena, errors);
    if (given != NULL) {
        remove_replaced_lines(section, &given->base);
        atl_message_merge(table, section->message, &given->base, arena);
    }
    check_id_range((const Atoll__Cluster__V1__Datacenter *)section->message, errors);
    if (errors->count > 0)
        return atl_fail_as(err, ATL_E_INVALID, NULL, errors->items[0].text, errors->items[0].coding);
    atl_guest_encode(table, section, count, out);
    return ATL_OK;
}
