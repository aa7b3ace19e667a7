/* The normal form of a list of tags, and who may set them. */
#include "pure/guest/tags.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/options.atl.h"
#include "pure/base/array.h"
#include "pure/codec/codec.h"
#include "pure/formats/lines.h"

/* All tags point into one text, so their addresses give their order. */
static int by_position(const void *a, const void *b)
{
    const char *left = *(char *const *)a;
    const char *right = *(char *const *)b;
    return ATL_COMPARE(left, right);
}

static int by_name(const void *a, const void *b)
{
    int order = strcmp(*(char *const *)a, *(char *const *)b);
    return order != 0 ? order : by_position(a, b);
}

static const Atoll__Cluster__V1__TagStyle *read_style(const char *text, struct atl_arena *arena)
{
    static const Atoll__Cluster__V1__TagStyle usual = ATOLL__CLUSTER__V1__TAG_STYLE__INIT;
    ProtobufCMessage *style = NULL;
    if (text == NULL ||
        atl_property_decode(&atl_msg_cluster_v1_TagStyle, text, "tag-style", arena, &style, NULL) != ATL_OK)
        return &usual;
    return (const void *)style;
}

char *atl_tags_normalize(const char *tags, const char *style, struct atl_arena *arena)
{
    if (tags == NULL)
        return NULL;
    const Atoll__Cluster__V1__TagStyle *options = read_style(style, arena);
    char *rest = atl_arena_strdup(arena, tags);
    char **items = atl_arena_array(arena, char *, strlen(tags) / 2 + 1);
    size_t count = 0;
    for (char *tag; (tag = atl_text_item(&rest, ",;")) != NULL;)
        items[count++] = options->case_sensitive ? tag : atl_text_lower(tag);
    qsort(items, count, sizeof *items, by_name);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || strcmp(items[kept - 1], items[i]) != 0)
            items[kept++] = items[i];
    if (options->ordering != NULL && strcmp(options->ordering, "config") == 0)
        qsort(items, kept, sizeof *items, by_position);
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (size_t i = 0; i < kept; i++)
        atl_buf_printf(&out, "%s%s", i > 0 ? ";" : "", items[i]);
    return atl_arena_strdup(arena, kept > 0 ? out.data : "");
}

bool atl_tags_have(const char *tags, const char *tag)
{
    static const char separators[] = ";, \t";
    for (const char *at = tags; at != NULL && *at != '\0'; at += strspn(at, separators)) {
        const size_t length = strcspn(at, separators);
        if (length == strlen(tag) && strncasecmp(at, tag, length) == 0)
            return true;
        at += length;
    }
    return false;
}

static void add_missing(const char *tags, const char *others, struct atl_arena *arena, struct atl_buf *out)
{
    char *rest = atl_arena_strdup(arena, tags ?: "");
    for (const char *tag; (tag = atl_text_item(&rest, ",;")) != NULL;)
        if (!atl_tags_have(others, tag))
            atl_buf_printf(out, "%s%s", out->length > 0 ? ";" : "", tag);
}

char *atl_tags_changed(const char *before, const char *after, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    add_missing(after, before, arena, &out);
    add_missing(before, after, arena, &out);
    return atl_arena_strdup(arena, out.length > 0 ? out.data : "");
}

static const Atoll__Cluster__V1__UserTagAccess *read_access(const char *value, struct atl_arena *arena,
                                                            struct atl_errors *errors)
{
    const struct atl_message *table = &atl_msg_cluster_v1_UserTagAccess;
    struct atl_errors *faults = atl_arena_new(arena, struct atl_errors);
    ProtobufCMessage *access = NULL;
    if (atl_property_decode(table, value, "", arena, &access, faults) == ATL_OK &&
        atl_validate(table, access, faults) == ATL_OK)
        return (const void *)access;
    for (size_t i = 0; errors != NULL && i < faults->count; i++)
        atl_errors_add(errors, "user-tag-access", "%s%s%s", faults->items[i].field,
                       faults->items[i].field[0] != '\0' ? ": " : "", faults->items[i].text);
    return NULL;
}

void atl_tag_access_check(const char *value, struct atl_arena *arena, struct atl_errors *errors)
{
    (void)read_access(value, arena, errors);
}

/* A line that the codec refuses still shows that the administrator wants a restriction. */
static const char *value_or_faulty_line(const struct atl_section *section, const char *value, const char *key)
{
    for (size_t i = 0; value == NULL && i < section->unknown_count; i++)
        if (section->unknown[i].key != NULL && strcmp(section->unknown[i].key, key) == 0)
            return section->unknown[i].value;
    return value;
}

struct atl_tag_policy atl_tag_policy_read(const char *text, size_t size, struct atl_arena *arena)
{
    static const char *const names[] = {[ATL_TAGS_FREE] = "free",
                                        [ATL_TAGS_EXISTING] = "existing",
                                        [ATL_TAGS_LIST] = "list",
                                        [ATL_TAGS_NONE] = "none"};
    struct atl_tag_policy policy = {0};
    struct atl_section *section = NULL;
    size_t count = 0;
    if (size == 0 ||
        atl_guest_decode(&atl_msg_cluster_v1_Datacenter, text, size, arena, &section, &count, NULL) != ATL_OK)
        return policy;
    const Atoll__Cluster__V1__Datacenter *options = (const void *)section->message;
    policy.registered = value_or_faulty_line(section, options->registered_tags, "registered-tags");
    const char *value = value_or_faulty_line(section, options->user_tag_access, "user-tag-access");
    if (value == NULL)
        return policy;
    const Atoll__Cluster__V1__UserTagAccess *access = read_access(value, arena, NULL);
    if (access == NULL) {
        policy.access = ATL_TAGS_NONE;
        return policy;
    }
    policy.listed = access->user_allow_list;
    for (size_t i = 0; access->user_allow != NULL && i < ATL_COUNT(names); i++)
        if (strcmp(access->user_allow, names[i]) == 0)
            policy.access = (enum atl_tag_access)i;
    return policy;
}

bool atl_tag_policy_allows(const struct atl_tag_policy *policy, const char *tag, bool exists)
{
    if (policy->access == ATL_TAGS_NONE || atl_tags_have(policy->registered, tag))
        return false;
    return policy->access == ATL_TAGS_FREE || atl_tags_have(policy->listed, tag) ||
           (policy->access == ATL_TAGS_EXISTING && exists);
}
